# Three etcd members and a gRPC proxy. The file has nothing that is specific to brownout.
x-member: &member
  image: etcd:local
  command: etcd --data-dir /var/lib/etcd
  restart: unless-stopped
  deploy:
    resources:
      limits: {memory: 512M}

x-cluster: &cluster
  ETCD_INITIAL_CLUSTER: etcd1=http://etcd1:2380,etcd2=http://etcd2:2380,etcd3=http://etcd3:2380
  ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
  ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380

services:
  etcd1:
    <<: *member
    environment:
      <<: *cluster
      ETCD_NAME: etcd1
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd1:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd1:2380
    volumes: [data1:/var/lib/etcd]
  etcd2:
    <<: *member
    environment:
      <<: *cluster
      ETCD_NAME: etcd2
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd2:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd2:2380
    volumes: [data2:/var/lib/etcd]
  etcd3:
    <<: *member
    environment:
      <<: *cluster
      ETCD_NAME: etcd3
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd3:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd3:2380
    volumes: [data3:/var/lib/etcd]
  proxy:
    image: etcd:local
    command: etcd grpc-proxy start --endpoints etcd1:2379,etcd2:2379,etcd3:2379 --listen-addr 0.0.0.0:2379
    ports: ["2379:2379"]
    depends_on: [etcd1, etcd2, etcd3]

volumes:
  data1:
  data2:
  data3:
