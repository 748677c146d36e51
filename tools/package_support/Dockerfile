# From the top of the checkout: docker build -f tools/package_support/Dockerfile -t syntropy .
FROM debian:12-slim AS build
COPY . /src
RUN /src/tools/package --output /packages

FROM debian:12-slim
# The user has a fixed id, so that a volume stays readable with the next image.
RUN --mount=from=build,source=/packages,target=/packages \
    groupadd --system --gid 737 syntropy \
    && useradd --system --uid 737 --gid 737 --home-dir /var/lib/syntropy \
       --shell /usr/sbin/nologin syntropy \
    && apt-get update \
    && apt-get install -y --no-install-recommends /packages/syntropy-*.deb \
    && rm -rf /var/lib/apt/lists/* \
    && printf 'bind * -::*\ndir /var/lib/syntropy\n' >/etc/syntropy/syntropy.conf
USER 737:737
WORKDIR /var/lib/syntropy
VOLUME /var/lib/syntropy
EXPOSE 7379 17379
ENTRYPOINT ["syntropyd", "/etc/syntropy/syntropy.conf"]
