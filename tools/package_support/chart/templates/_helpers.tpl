{{- define "syntropy.labels" -}}
app.kubernetes.io/name: syntropy
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Below this domain, each member has its name. */}}
{{- define "syntropy.domain" -}}
{{ .Release.Name }}-members.{{ .Release.Namespace }}.svc
{{- end }}

{{/* The first three members. So more members don't change the pods that run. */}}
{{- define "syntropy.seeds" -}}
{{- range $number := until 3 }}{{ if $number }},{{ end }}{{ $.Release.Name }}-{{ $number }}.{{ include "syntropy.domain" $ }}{{ end }}
{{- end }}

{{/* YAML reads yes and no as booleans, and Helm prints a large number with an exponent. */}}
{{- define "syntropy.optionValue" -}}
{{- if kindIs "bool" . }}{{ ternary "yes" "no" . }}
{{- else if kindIs "string" . }}{{ . }}
{{- else }}{{ toJson . }}
{{- end }}
{{- end }}

{{/* Of the Job that restarts members. The Services must not select its pod. */}}
{{- define "syntropy.updateLabels" -}}
app.kubernetes.io/name: syntropy-update
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* The names of the members' pods, as a list. */}}
{{- define "syntropy.pods" -}}
[{{ range $number := until (int .Values.members) }}{{ if $number }}, {{ end }}"{{ $.Release.Name }}-{{ $number }}"{{ end }}]
{{- end }}

{{/* Not empty if a member must ask for its node's zone. From 1.35 on, Kubernetes gives a pod the usual label. */}}
{{- define "syntropy.readsNodes" -}}
{{- $isCopied := and (semverCompare ">=1.35.0-0" .Capabilities.KubeVersion.Version) (eq .Values.zones.topologyKey "topology.kubernetes.io/zone") }}
{{- if and (dig "readNodes" true .Values.zones) (not $isCopied) (not (hasKey .Values.options "availability-zone")) }}yes{{ end }}
{{- end }}

{{- define "syntropy.podSettings" -}}
enableServiceLinks: false
imagePullSecrets: {{- toYaml .Values.image.pullSecrets | nindent 2 }}
nodeSelector: {{- toYaml .Values.nodeSelector | nindent 2 }}
tolerations: {{- toYaml .Values.tolerations | nindent 2 }}
securityContext:
  runAsNonRoot: true
  runAsUser: 737
  runAsGroup: 737
  fsGroup: 737
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- end }}

{{- define "syntropy.containerSettings" -}}
image: {{ required "Set image.repository to where you have pushed the image" .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* A container whose script asks the API server. Takes a list of the chart's context and the script's file. */}}
{{- define "syntropy.scriptContainer" -}}
{{- $chart := first . -}}
{{ include "syntropy.containerSettings" $chart }}
command:
  - bash
  - -ec
  - | {{- print ($chart.Files.Get "scripts/api.sh") ($chart.Files.Get (last .)) | trim | nindent 4 }}
resources:
  requests: {memory: 64Mi, cpu: 10m}
  limits: {memory: 64Mi}
{{- end }}
