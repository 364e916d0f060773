version: 1
name: nginx-strong-compression
extends: ./systems/nginx.yaml
workload:
  load: {rate: 25/s}
  requests: [{name: page, path: /large.html, headers: {Accept-Encoding: gzip}}]
timeline:
  actions:
    - at: 0s
      for: 6s
      exec:
        on: n1
        command: |
          echo 'gzip on; gzip_comp_level 9;' > /data/extra.conf; kill -HUP $(cat /run/nginx.pid); sleep 6
