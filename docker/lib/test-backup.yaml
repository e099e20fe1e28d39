# The temporary project of `restore.sh --test`. It uses no variables and has no network, so it can't reach a real cluster.
services:
  postgres:
    image: postgres:17-trixie
    network_mode: none
    environment:
      POSTGRES_PASSWORD: test
    healthcheck:
      test: [CMD, pg_isready, -h, 127.0.0.1, -U, postgres]
      interval: 1s
      start_period: 2m

  cli:
    build: ../..
    command: --help
    network_mode: service:postgres
    environment:
      GP_DATABASEURL: postgres://postgres:test@127.0.0.1:5432/prices
      GP_LOGFORMAT: text
    healthcheck: { disable: true }

  # Checks the names in the backup's .env, like the cluster's service of this name. test-backup.sh adds that file.
  settings:
    build: ../..
    entrypoint: [/usr/local/bin/node, /app/dist/main.js]
    command: [config, check-names]
    environment: { POSTGRES_PASSWORD: '', PGPASSWORD: '', GP_DATABASEURL: '', NODE_OPTIONS: '' }
    network_mode: none
    healthcheck: { disable: true }
