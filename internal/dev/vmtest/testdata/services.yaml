services:
  db:
    image: redis:vmtest
    command: /start.sh
    volumes: [data:/data, ./start.sh:/start.sh:ro]
volumes:
  data:
