paths:
  /backup/diff:
    post:
      operationId: diffBackup
      summary: List what has changed in the cluster since a backup
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/BackupComparison'}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/BackupDiff'}}}
        default: {$ref: '#/components/responses/Error'}
  /backup/restore:
    post:
      operationId: restoreObjects
      summary: Give objects the settings that they have in a backup
      description: Nothing is deleted, started or stopped. The steps run like those of `/apply`.
      parameters:
        - {$ref: '#/components/parameters/planOnly'}
        - {$ref: '#/components/parameters/planRevision'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/BackupRestore'}}}
      responses:
        "200": {$ref: '#/components/responses/Plan'}
        default: {$ref: '#/components/responses/Error'}
  /backup/recipients:
    get:
      operationId: listBackupRecipients
      summary: List the public keys to which backups encrypt the cluster's key
      x-access: all
      parameters: [{$ref: '#/components/parameters/ifMatch'}]
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/BackupRecipients'}}}
        default: {$ref: '#/components/responses/Error'}
    post:
      operationId: addBackupRecipient
      summary: Add a recovery recipient
      parameters: [{$ref: '#/components/parameters/ifMatch'}]
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/BackupRecipient'}}}
      responses:
        "204": {description: Done}
        default: {$ref: '#/components/responses/Error'}
  /backup/recipients/{recipient}:
    parameters: [{name: recipient, in: path, required: true, schema: {type: string}}]
    delete:
      operationId: removeBackupRecipient
      summary: Remove a recovery recipient, which can still decrypt earlier backups
      parameters: [{$ref: '#/components/parameters/ifMatch'}]
      responses:
        "204": {description: Done}
        default: {$ref: '#/components/responses/Error'}
components:
  schemas:
    BackupArchive:
      type: string
      format: byte
      description: An unencrypted backup of this cluster in base64. The body may have 16 MiB, and the backup 64 MiB when unpacked.
    BackupComparison:
      type: object
      required: [archive]
      properties:
        archive: {$ref: '#/components/schemas/BackupArchive'}
        names: {type: array, items: {type: string}, description: Only these objects; a group includes its resources}
    BackupRestore:
      type: object
      required: [archive]
      properties:
        archive: {$ref: '#/components/schemas/BackupArchive'}
        groups: {type: array, items: {type: string}, description: 'Groups with their resources, or clones'}
        resources: {type: array, items: {type: string}}
        clusterProperties: {type: boolean, description: 'The properties of the cluster except its access list, and the attributes of nodes'}
    BackupDiff:
      type: object
      required: [differences, notes]
      properties:
        differences: {type: array, items: {$ref: '#/components/schemas/BackupDifference'}}
        notes: {type: array, items: {type: string}, description: The properties that cannot be compared}
    BackupDifference:
      type: object
      required: [change, kind, name]
      properties:
        change: {type: string, enum: [deleted, created, changed]}
        kind: {type: string}
        name: {type: string}
        setting: {type: string, description: 'A key of a manifest, or a property'}
        backup: {type: string}
        now: {type: string}
    BackupRecipient:
      type: object
      required: [recipient]
      properties:
        recipient: {type: string, description: A public key of age}
    BackupRecipients:
      type: object
      required: [recipients, keyFingerprint]
      properties:
        recipients: {type: array, items: {type: string}}
        keyFingerprint: {type: string}
