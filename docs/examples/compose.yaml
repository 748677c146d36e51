# A replica set of three on one machine. See docs/kubernetes.md.
#
#   mkdir -m 700 secrets
#   openssl rand -hex 32 > secrets/cluster-secret
#   openssl rand -hex 16 > secrets/password
#   chmod 644 secrets/*        # the containers read them as user 737
#   IMAGE=registry.example/syntropy:TAG docker compose up -d --wait
#
# Other services connect to redis://:PASSWORD@shop:6379, which is any of the three.
x-member: &member
  image: ${IMAGE:?set IMAGE to the name of the image}
  command:
    - --replica-set
    - shop
    - --replica-set-port
    - "6379"
    - --seeds
    - a,b,c
    - --cluster-secret-file
    - /run/secrets/cluster-secret
    - --requirepass-file
    - /run/secrets/password
  secrets: [cluster-secret, password]
  healthcheck:
    test: [CMD, syntropy, status, --password-file, /run/secrets/password]
    interval: 5s
    timeout: 5s
    start_period: 1m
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

secrets:
  cluster-secret: {file: secrets/cluster-secret}
  password: {file: secrets/password}

volumes:
  data-a:
  data-b:
  data-c:
