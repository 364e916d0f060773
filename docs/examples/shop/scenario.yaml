# Debian: apt install python3. Before the first run, create images.tar with: sh build-image.sh
# To find a bug: sudo brownout hunt scenario.yaml --for 5m --set target.env.BUG=new-key-per-retry
version: 1
name: shop
target:
  kind: compose
  file: ./compose.yaml
  images: [./images.tar]
  port: 8000
  env: {BUG: ""}
  services: {web: {replica: false, port: 8000}, orders: {replica: true}, payments: {replica: true}}
workload:
  kind: http
  endpoints: web
  load: {rate: 15/s}
  timeout: 2s
  retries: 1
  requests:
    - {name: status, path: "/orders/{key.number}", status: [200, 404]}
    - name: checkout
      weight: 4
      method: POST
      path: "/checkout/{id}"
      headers: {Idempotency-Key: "order-{id}"}
      verify:
        - {path: "/orders/{id}", count: count}
        - {on: payments, path: "/charges/{id}", count: count, field: amount, value: "42"}
        - {on: payments, path: "/invoices/{id}", count: count}
timeline:
  baseline: 2s
  faults:
    - {at: 0s, for: 3s, http.lose_reply: {from: orders, to: payments, path: /charges/*, mode: reset, percent: 50%}}
  recovery: 3s
expect: [no acknowledged write is lost, no request takes effect twice]
