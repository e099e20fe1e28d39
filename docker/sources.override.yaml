# Gives the signers the file sources.yaml, and the API keys in sources.env. See docs/source-file.md.
# Copy this file to docker-compose.override.yaml, next to those two, and Compose applies it to every command.
x-sources: &sources
  env_file: [sources.env]
  environment:
    GP_SOURCEFILE: /sources.yaml
  volumes: ['./sources.yaml:/sources.yaml:ro,z']

services:
  node1: *sources
  node2: *sources
  node3: *sources
  node4: *sources # and any further signers
