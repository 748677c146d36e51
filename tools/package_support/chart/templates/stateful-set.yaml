{{- if and .Values.machines .Values.backup.to }}
{{- fail "A cluster of machines can't use backup.to. Leave it out, and run 'syntropy backup archive'" }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "syntropy.labels" . | nindent 4 }}
spec:
  serviceName: {{ .Release.Name }}-members
  replicas: {{ .Values.members }}
  podManagementPolicy: Parallel  # no member is ready alone
  # The Job of update-job.yaml restarts the members. The null removes the default of an older release.
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  selector:
    matchLabels: {{- include "syntropy.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "syntropy.labels" . | nindent 8 }}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "8380"
    spec:
      serviceAccountName: {{ .Release.Name }}
      terminationGracePeriodSeconds: 120
      {{- include "syntropy.podSettings" . | nindent 6 }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "syntropy.labels" . | nindent 18 }}
      topologySpreadConstraints:
        - topologyKey: {{ .Values.zones.topologyKey }}
          maxSkew: 1
          whenUnsatisfiable: {{ ternary "DoNotSchedule" "ScheduleAnyway" .Values.zones.required }}
          labelSelector:
            matchLabels: {{- include "syntropy.labels" . | nindent 14 }}
      {{- if include "syntropy.readsNodes" . }}
      initContainers:
        - name: zone
          {{- include "syntropy.scriptContainer" (list . "scripts/zone.sh") | nindent 10 }}
          env:
            - {name: ZONE_LABEL, value: {{ quote .Values.zones.topologyKey }}}
            - name: NODE
              valueFrom:
                fieldRef: {fieldPath: spec.nodeName}
          volumeMounts:
            - {name: zone, mountPath: /run/syntropy/zone}
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      {{- end }}
      containers:
        - name: syntropy
          {{- include "syntropy.containerSettings" . | nindent 10 }}
          {{- if not (hasKey .Values.options "dir") }}
          command:
            - bash
            - -ec
            - | {{- .Files.Get "scripts/start.sh" | trim | nindent 14 }}
            - start
          {{- end }}
          args:
            {{- if .Values.machines }}
            - --machine
            - "yes"
            {{- else }}
            - --replica-set
            - {{ .Release.Name | quote }}
            {{- end }}
            - --replica-set-port
            - "6379"
            - --probe-port
            - "8380"
            - --seeds
            - {{ include "syntropy.seeds" . }}
            - --cluster-announce-ip
            - $(POD).{{ include "syntropy.domain" . }}
            - --availability-zone
            - $(ZONE)
            {{- if include "syntropy.readsNodes" . }}
            - --include
            - /run/syntropy/zone/zone.conf
            {{- end }}
            # A new volume may have lost+found, and only root can change the volume's own mode.
            - --dir
            - /var/lib/syntropy/data
            - --cluster-secret-file
            - /run/syntropy/secrets/cluster-secret
            - --requirepass-file
            - /run/syntropy/secrets/password
            {{- if .Values.tls.secretName }}
            - --tls-only
            - "yes"
            - --tls-port
            - "7379"
            - --tls-cert-file
            - /run/syntropy/tls/tls.crt
            - --tls-key-file
            - /run/syntropy/tls/tls.key
            - --tls-ca-cert-file
            - /run/syntropy/tls/ca.crt
            - --tls-auth-clients
            - {{ include "syntropy.optionValue" .Values.tls.authClients | quote }}
            {{- end }}
            {{- if .Values.backup.to }}
            - --backup-to
            - {{ .Values.backup.to | quote }}
            - --backup-keep-days
            - {{ .Values.backup.keepDays | quote }}
            {{- end }}
            {{- if .Values.backup.encryptionSecretName }}
            - --backup-encryption-key-file
            - /run/syntropy/backup/key
            {{- end }}
            {{- range $name, $value := .Values.options }}
            - {{ print "--" $name | quote }}
            - {{ include "syntropy.optionValue" $value | quote }}
            {{- end }}
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['{{ .Values.zones.topologyKey }}']"}
          {{- with .Values.backup.secretName }}
          envFrom:
            - secretRef: {name: {{ quote . }}}
          {{- end }}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: member, containerPort: 7379}
            - {name: bus, containerPort: 17379}
            - {name: probes, containerPort: 8380}
          resources:
            requests: {memory: {{ quote .Values.memory }}, cpu: {{ quote .Values.cpu }}}
            limits: {memory: {{ quote .Values.memory }}}
          livenessProbe:
            httpGet: {path: /livez, port: probes}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: probes}
            periodSeconds: 2
          volumeMounts:
            - {name: data, mountPath: /var/lib/syntropy}
            - {name: temporary, mountPath: /var/tmp}  # for the tool
            - {name: secrets, mountPath: /run/syntropy/secrets, readOnly: true}
            {{- if include "syntropy.readsNodes" . }}
            - {name: zone, mountPath: /run/syntropy/zone, readOnly: true}
            {{- end }}
            {{- if .Values.tls.secretName }}
            - {name: tls, mountPath: /run/syntropy/tls, readOnly: true}
            {{- end }}
            {{- if .Values.backup.encryptionSecretName }}
            - {name: backup, mountPath: /run/syntropy/backup, readOnly: true}
            {{- end }}
      volumes:
        - {name: temporary, emptyDir: {}}
        - name: secrets
          secret: {secretName: {{ .Values.secretName | default .Release.Name | quote }}, defaultMode: 0440}
        {{- if include "syntropy.readsNodes" . }}
        - {name: zone, emptyDir: {}}
        - name: account  # the server's container doesn't get it
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt}
        {{- end }}
        {{- with .Values.tls.secretName }}
        - name: tls
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
        {{- with .Values.backup.encryptionSecretName }}
        - name: backup
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.storage.size }}}
