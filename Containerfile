# An image with brownout, for CI. docs/reference/host.md lists what the container needs.
#   docker build -t brownout -f Containerfile .
#   docker run --rm --privileged -v "$PWD:/work" brownout brownout test ./scenarios/...
FROM golang:1.27 AS build
WORKDIR /src
COPY . .
RUN make install DESTDIR=/out

# brownout needs no package. Debian provides a shell for CI scripts, and apt for the store under test.
FROM debian:12-slim
COPY --from=build /out/ /
# `brownout trace --to https://…` needs CA certificates.
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
# Without privileges, brownout prints a `docker run` line with this name.
ENV BROWNOUT_IMAGE=brownout
WORKDIR /work
CMD ["brownout", "--help"]
