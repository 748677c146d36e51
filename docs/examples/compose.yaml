# A replica set of three. See docs/containers.md.
#
#   export CLUSTER_SECRET=$(openssl rand -hex 32) PASSWORD=change-me
#   docker compose up -d
#
# Other services connect to redis://:PASSWORD@shop:6379, which is any of the three.
x-member: &member
  image: syntropy
  command:
    - --replica-set
    - "shop"
    - --replica-set-port
    - "6379"
    - --seeds
    - "a,b,c"
    - --cluster-secret
    - "${CLUSTER_SECRET:?}"
    - --requirepass
    - "${PASSWORD:?}"
  networks:
    default:
      aliases: [shop]
  restart: unless-stopped
  stop_grace_period: 2m

services:
  a:
    <<: *member
    volumes: ["data-a:/var/lib/syntropy"]
  b:
    <<: *member
    volumes: ["data-b:/var/lib/syntropy"]
  c:
    <<: *member
    volumes: ["data-c:/var/lib/syntropy"]

volumes:
  data-a:
  data-b:
  data-c:
