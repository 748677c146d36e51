# shellcheck shell=bash
# Restarts the members that have an old template, one at a time, and each only while all others are ready.
# The StatefulSet's own rolling update doesn't wait for a member with a lower number.
pods=/api/v1/namespaces/$NAMESPACE/pods

# Prints the next step: "finish", "wait REASON", "evict POD UID" or "delete POD UID".
next_step() {
  {
    api "/apis/apps/v1/namespaces/$NAMESPACE/statefulsets/$RELEASE" &&
      api "$pods?labelSelector=app.kubernetes.io/name=syntropy,app.kubernetes.io/instance=$RELEASE"
  } | jq --raw-output --slurp '
    def is_staying: .metadata.deletionTimestamp == null;
    def is_ready: is_staying and any(.status.conditions[]?; .type == "Ready" and .status == "True");
    def is_running: any(.status.containerStatuses[]?; .state.running != null);
    def step(verb): "\(verb) \(.metadata.name) \(.metadata.uid)";
    . as [$set, {items: $pods}]
    | ([range($set.spec.replicas) | "\(env.RELEASE)-\(.)"] - [$pods[] | select(is_ready).metadata.name]) as $down
    | [$pods[] | select(is_staying and .metadata.labels["controller-revision-hash"] != $set.status.updateRevision)] as $old
    # To restart a member whose server is not running takes nothing from the set.
    | [$old[] | select((is_running or is_ready) | not)] as $stopped
    | [$old[] | select($down - [.metadata.name] == [])] as $spare
    | if $set.status.observedGeneration != $set.metadata.generation then "wait the StatefulSet has yet to take its new template"
      elif $old == [] and $down == [] then "finish"
      elif $stopped != [] then $stopped[-1] | step("delete")
      elif $spare != [] then $spare[-1] | step("evict")
      else "wait not ready: \($down | join(", "))" end'
}

while true; do
  step=$(next_step) || step="wait the API server does not answer"
  [[ $step == "${last_step:-}" ]] || echo "$step"
  last_step=$step
  read -r verb pod uid <<<"$step"
  same_pod="{\"preconditions\": {\"uid\": \"$uid\"}}"
  case $verb in
    finish) exit 0 ;;
    delete) api "$pods/$pod" --request DELETE --data "$same_pod" >/dev/null || true ;;
    # An eviction asks the disruption budget, so a node that is drained meanwhile takes its turn too.
    evict) api "$pods/$pod/eviction" --data "{\"apiVersion\": \"policy/v1\", \"kind\": \"Eviction\",
      \"metadata\": {\"name\": \"$pod\"}, \"deleteOptions\": $same_pod}" >/dev/null || true ;;
  esac
  sleep 2
done
