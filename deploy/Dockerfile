# The image of ../Dockerfile, without a registry, from the archives of tools/package:
#
#	tools/package v0.10.0
#	DOCKER_BUILDKIT=1 docker build -f deploy/Dockerfile --build-arg VERSION=0.10.0 -t kith:0.10.0 dist
FROM scratch
ARG VERSION
ARG TARGETARCH
ADD kith_${VERSION}_image.tar /
ADD kith_${VERSION}_linux_${TARGETARCH}.tar.gz /usr/
USER 65532:65532
ENV XDG_RUNTIME_DIR=/run
WORKDIR /etc/kith
HEALTHCHECK --interval=10s --start-period=10s CMD ["/usr/bin/kith", "health"]
ENTRYPOINT ["/usr/bin/kith"]
# kith up reads kith.json if it exists. With KITH_INVITATION it needs no file.
CMD ["up"]
