# For applications. On this port, each member serves all keys.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "syntropy.labels" . | nindent 4 }}
spec:
  selector: {{- include "syntropy.labels" . | nindent 4 }}
  ports:
    - {name: redis, port: 6379}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-members
  labels: {{- include "syntropy.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true  # members must find each other to become ready
  selector: {{- include "syntropy.labels" . | nindent 4 }}
  ports:
    - {name: member, port: 7379}
    - {name: bus, port: 17379}
