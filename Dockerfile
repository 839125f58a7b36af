# One image for every function: the function is the command, e.g. `run heartbeat`. `serve` runs a whole site.
# Releases and the check for vulnerabilities also use this version of Go: the newest patch of the one in go.mod.
FROM golang:1.27.5-alpine AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG VERSION=0.0.0-dev
RUN CGO_ENABLED=0 go build -trimpath -ldflags "-s -w -X main.version=${VERSION}" -o /out/auroramesh ./cmd/auroramesh \
 && mkdir /data && mkdir -m 700 /data/auroramesh \
 && /out/auroramesh --version # fails for a VERSION that is not a semantic version

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /out/auroramesh /auroramesh
# A new volume at /var/lib/auroramesh gets the owner of this directory.
COPY --from=build --chown=65532:65532 /data /var/lib
USER 65532:65532
ENTRYPOINT ["/auroramesh"]
CMD ["run"]
