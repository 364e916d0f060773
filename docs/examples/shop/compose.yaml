# A shop of three services. The variable BUG switches on one of the bugs that client.py lists.
x-service: &service
  image: shop:local
  environment: {BUG: "${BUG:-}"}
  expose: ["8000"]
  restart: unless-stopped

services:
  web:
    <<: *service
    command: python3 /usr/src/shop/services.py web
    ports: ["8000:8000"]
  orders:
    <<: *service
    command: python3 /usr/src/shop/services.py orders
    volumes: [orders:/data]
  payments:
    <<: *service
    command: python3 /usr/src/shop/services.py payments
    volumes: [payments:/data]

volumes:
  orders:
  payments:
