/** The backup commands in the manual of release 1.8. The backups that they wrote must still be restored. */
export const RELEASE_1_8 = {
  saveKeysAndSettings: `(umask 077 && docker run --rm --volumes-from "$(docker compose ps --all --quiet keys)" --entrypoint sh gossip-price:local \
    -c 'cd / && tar -c signers/signers.txt data/node*/signing-key.*' > keys.tar.new &&
    tar -cf settings.tar.new docker-compose* docker/*.yml $(ls .env sources.env sources.yaml 2>/dev/null)) &&
    mv keys.tar.new keys.tar && mv settings.tar.new settings.tar`,
  dumpDatabase: `(umask 077 && docker compose exec -T postgres pg_dump -U postgres --format=custom prices > prices.dump.new &&
    docker compose exec -T postgres pg_dumpall -U postgres --roles-only > roles.sql.new) &&
    mv prices.dump.new prices.dump && mv roles.sql.new roles.sql`,
}
