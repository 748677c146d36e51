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
