# Signalbox in an image that holds only the binary and its licence notices. Build it from the top of the source tree:
#   docker build -f deploy/Dockerfile -t signalbox .
# `make image` writes the same image without an engine.
FROM golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG VERSION
ARG TARGETOS
ARG TARGETARCH
RUN CGO_ENABLED=0 GOOS=${TARGETOS:-linux} GOARCH=${TARGETARCH:-amd64} \
    go build -trimpath -ldflags "-s -w -X main.version=${VERSION}" -o /out/signalbox . \
 && go run ./commands/release/notices /out/THIRD_PARTY_NOTICES.txt \
 && install -d -m 0700 -o 65532 -g 65532 /out/data \
 && install -d -m 0755 -o 65532 -g 65532 /out/agent /out/trust

FROM scratch
COPY --from=build /out/signalbox /signalbox
COPY --from=build /out/THIRD_PARTY_NOTICES.txt /THIRD_PARTY_NOTICES.txt
# A new volume takes its owner from the directory that it is mounted on. /agent is for the environment of an agent in another
# container, /trust for the certificates that it needs.
COPY --from=build --chown=65532:65532 /out/agent /agent
COPY --from=build --chown=65532:65532 /out/data /data
COPY --from=build --chown=65532:65532 /out/trust /trust
USER 65532:65532
# In a container the port is reached from outside, so TLS is a must, of its own or by a proxy.
# Give one of:
#   SIGNALBOX_SERVER_TLS=internal and SIGNALBOX_SERVER_TLS_NAMES
#   SIGNALBOX_SERVER_BEHIND_PROXY=true and SIGNALBOX_SERVER_TRUSTED_PROXIES, the proxy as the container sees it
#   SIGNALBOX_SERVER_TLS_CERT_FILE and SIGNALBOX_SERVER_TLS_KEY_FILE
ENV SIGNALBOX_DATA_DIR=/data \
    SIGNALBOX_LISTEN=0.0.0.0:7700
VOLUME /data
EXPOSE 7700/tcp
STOPSIGNAL SIGTERM
# The start period ends with the first good answer. It is long so that a migration does not count as a failure.
HEALTHCHECK --interval=15s --timeout=5s --start-period=1h0m0s --retries=3 \
    CMD ["/signalbox", "healthcheck", "--request-timeout", "4s"]
ENTRYPOINT ["/signalbox"]
CMD ["serve"]
