version: 1
name: nginx
target:
  kind: exec
  nodes: 1
  port: 8080
  init: seq 60000 > {data}/large.html && seq 100 > {data}/index.html && touch {data}/extra.conf
  command: /usr/sbin/nginx -e stderr -c /run/nginx.conf
  files:
    var/lib/nginx/.keep: ""
    run/nginx.conf: |
      daemon off;
      pid /run/nginx.pid;
      events { }
      http { access_log /data/access.log; include /data/extra.conf; server { listen 8080; root /data; } }
workload:
  kind: http
  load: {rate: 40/s, clients: 12}
  requests: [{name: page, path: /}]
timeline: {warmup: 1s, baseline: 4s, recovery: 1s}
