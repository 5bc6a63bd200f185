# The agent on the official PostgreSQL image: docker build -t tanist --build-arg PG_MAJOR=17 .
# docs/reference/install.md says how to run it. `make test-guests` builds it on stand-in images.
ARG PG_MAJOR=18
# Named, because another release may sort text differently, which damages indexes.
ARG DEBIAN=trixie

FROM --platform=$BUILDPLATFORM golang:1.27 AS build
ARG TARGETARCH
WORKDIR /src
COPY . .
RUN --mount=type=cache,target=/go/pkg/mod --mount=type=cache,target=/root/.cache/go-build \
    GOARCH=$TARGETARCH make build
RUN ln -s tanist bin/patroni && ln -s tanistctl bin/patronictl

FROM postgres:${PG_MAJOR}-${DEBIAN}
COPY --from=build /src/bin/ /usr/local/bin/
COPY packaging/image/patroni.yml /etc/patroni/patroni.yml
# Not /var/lib/postgresql/data: images before 18 mount a volume of their own there.
ENV PGDATA=/var/lib/postgresql/pgdata
ENV PGHOST=/var/lib/postgresql/run
ENV TANIST_POSTGRES_LOG=inherit
# postgres, as a number: Kubernetes can then tell that it is not root.
USER 999:999
VOLUME /var/lib/postgresql
EXPOSE 5432 8008 2379 2380
STOPSIGNAL SIGTERM
ENTRYPOINT ["tanist"]
CMD ["/etc/patroni/patroni.yml"]
