# nginx as the service @web of a cluster, without a published port. deploy/README.md has the commands.
name: kith-web
services:
  web:
    image: nginxinc/nginx-unprivileged:1.30
    restart: unless-stopped
  kith:
    image: kith:0.10.0
    restart: unless-stopped
    # Compose stops Kith first, so nginx runs until the requests are complete.
    depends_on: [web]
    environment:
      KITH_INVITATION: ${KITH_INVITATION:?write the output of kith invite into the file .env}
      KITH_SERVE: '[{"port": 80, "name": "web", "address": "web:8080"}]'
      # The longest request. Kith needs up to 3.5 s more, within stop_grace_period.
      KITH_DRAIN_TIMEOUT: "25000"
    stop_grace_period: 30s
    read_only: true
    cap_drop: [ALL]
    tmpfs: [/run, /tmp]
    volumes: ["identity:/etc/kith"]
volumes:
  identity:
