# The image that compose.yaml names. brownout reads it from an archive:
#   docker build -t etcd:v3.6.0 . && docker save -o images.tar etcd:v3.6.0
FROM golang:1.26 AS build
WORKDIR /src
RUN go mod init image && go get go.etcd.io/etcd/server/v3@v3.6.0
RUN CGO_ENABLED=0 go build -o /etcd go.etcd.io/etcd/server/v3

FROM debian:12-slim
COPY --from=build /etcd /usr/local/bin/etcd
