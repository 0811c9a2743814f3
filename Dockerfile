# An image with the command kith and root certificates, from the source. deploy/README.md shows how to run it.
#
#	docker build -t kith:0.10.0 .
FROM golang:1.27 AS build
WORKDIR /source
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -ldflags='-s -w' -o /image/usr/bin/kith ./cmd/kith
# Group 0 is that of arbitrary UIDs. A tmpfs belongs to root, and Docker gives it the mode of the directory below it.
RUN install -D -m 644 /etc/ssl/certs/ca-certificates.crt /image/etc/ssl/certs/ca-certificates.crt && \
	install -D -m 644 LICENSE /image/usr/share/doc/kith/copyright && \
	install -d -m 1777 /image/run /image/tmp && \
	install -d -m 775 -o 65532 -g 0 /image/etc/kith

FROM scratch
COPY --from=build /image /
USER 65532:65532
ENV XDG_RUNTIME_DIR=/run
WORKDIR /etc/kith
HEALTHCHECK --interval=10s --start-period=10s CMD ["/usr/bin/kith", "health"]
ENTRYPOINT ["/usr/bin/kith"]
# kith up reads kith.json if it exists. With KITH_INVITATION it needs no file.
CMD ["up"]
