version: 1
name: mariadb-backup-blocks-commits
extends: ./systems/mariadb.yaml
timeline:
  actions:
    - at: 0s
      for: 6s
      exec:
        on: n1
        command: |
          for i in $(seq 15); do
            echo 'backup stage start; backup stage block_commit; do sleep(0.2); backup stage end; do sleep(0.2);'
          done | mariadb -S /run/m.sock
