# shellcheck shell=bash
# Writes the zone of the pod's node as an option of the server. A node without the label has no zone.
api "/api/v1/nodes/$NODE" |
  jq -r '.metadata.labels[env.ZONE_LABEL] // empty | "availability-zone \(.)"' >/run/syntropy/zone/zone.conf
