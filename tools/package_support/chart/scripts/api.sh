# shellcheck shell=bash
set -o pipefail
# Asks the API server of Kubernetes for the path $1. Further arguments are for curl.
api() {
  local account=/var/run/secrets/kubernetes.io/serviceaccount host=$KUBERNETES_SERVICE_HOST
  [[ $host != *:* ]] || host=[$host]
  printf 'Authorization: Bearer %s\n' "$(<"$account/token")" |
    curl --silent --show-error --fail --max-time 30 --noproxy '*' --cacert "$account/ca.crt" \
      --header @- --header 'Content-Type: application/json' "${@:2}" \
      "https://$host:$KUBERNETES_SERVICE_PORT$1"
}
