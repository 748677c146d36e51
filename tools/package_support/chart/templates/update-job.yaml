{{- $name := print .Release.Name "-update" }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{- include "syntropy.updateLabels" . | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  labels: {{- include "syntropy.updateLabels" . | nindent 4 }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ quote .Release.Name }}], verbs: [get]}
  - {apiGroups: [""], resources: [pods], verbs: [list]}
  - {apiGroups: [""], resources: [pods], resourceNames: {{ include "syntropy.pods" . }}, verbs: [delete]}
  - {apiGroups: [""], resources: [pods/eviction], resourceNames: {{ include "syntropy.pods" . }}, verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  labels: {{- include "syntropy.updateLabels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }}}
---
# A Job can't change, so each upgrade has its own. A tool that only renders the chart has no revisions.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ trunc 54 $name }}-{{ list .Release.Revision .Chart.Version .Values | toJson | sha256sum | trunc 8 }}
  labels: {{- include "syntropy.updateLabels" . | nindent 4 }}
spec:
  backoffLimit: 100
  template:
    metadata:
      labels: {{- include "syntropy.updateLabels" . | nindent 8 }}
    spec:
      serviceAccountName: {{ $name }}
      restartPolicy: OnFailure
      {{- include "syntropy.podSettings" . | nindent 6 }}
      containers:
        - name: update
          {{- include "syntropy.scriptContainer" (list . "scripts/update.sh") | nindent 10 }}
          env:
            - {name: RELEASE, value: {{ quote .Release.Name }}}
            - {name: NAMESPACE, value: {{ quote .Release.Namespace }}}
