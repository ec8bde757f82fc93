paths:
  /postgresql/{id}/settings:
    parameters: [{$ref: '#/components/parameters/id'}]
    patch:
      operationId: changeDatabaseSettings
      summary: Change single settings and access rules of a database, all or none
      description: |
        The other entries of the properties `Parameters` and `AccessRules` are kept. With `wait`, the
        request fails if a server refuses a setting. That setting stays stored until you reset it.
        A dry run has the servers try the settings, and fails likewise.
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
        - {$ref: '#/components/parameters/wait'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/DatabaseSettingsChange'}}}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "202": {$ref: '#/components/responses/Pending'}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
  /postgresql/{id}/readers:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: addDatabaseReaders
      summary: Add an address for readers, which follows a current standby and else the primary
      description: |
        The address is in the group NAME-readers. The request does not wait until that is online.
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/DatabaseReaders'}}}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
  /postgresql/{id}/certificate:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: getDatabaseCertificate
      summary: Get the certificate with which clients verify a running database
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/DatabaseCertificate'}}}
        default: {$ref: '#/components/responses/Error'}
  /postgresql/{id}/backups:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: listDatabaseBackups
      summary: Read the list of backups from the repository of a database
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/DatabaseBackups'}}}
        default: {$ref: '#/components/responses/Error'}
    patch:
      operationId: setDatabaseBackups
      summary: Name the repository and the schedule of the backups
      description: |
        Nothing changes unless every node can use a new repository. A dry run makes that proof too, and
        an empty object repeats it.
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
        - {name: force, in: query, schema: {type: boolean}, description: Leave the nodes that are down out of the proof}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/DatabaseBackupPolicy'}}}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
    post:
      operationId: backUpDatabase
      summary: Take a backup now
      parameters:
        - {$ref: '#/components/parameters/wait'}
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/DatabaseBackupRequest'}}}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "202": {$ref: '#/components/responses/Pending'}
        default: {$ref: '#/components/responses/Error'}
  /postgresql/{id}/backups/off:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: stopDatabaseBackups
      summary: Stop the backups and the archiving
      description: The clone forgets the repository and its keys. The repository keeps its files.
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
  /postgresql/{id}/backups/test:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: testDatabaseRestore
      summary: Restore into a scratch directory, which leaves the database alone
      description: |
        The request always waits. The test ends soon after the request does.
      parameters:
        - {$ref: '#/components/parameters/wait'}
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/DatabaseRestoreTest'}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/DatabaseRestoreTestResult'}}}
        default: {$ref: '#/components/responses/Error'}
  /postgresql/{id}/restore:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: restoreDatabase
      summary: Restore a database in place from its own repository
      description: |
        It keeps its address, settings, secrets and authority. Every node keeps the replaced directory.
        The request always waits. Once the checks have passed, the cluster goes on without it.
      parameters:
        - {$ref: '#/components/parameters/wait'}
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/DatabaseReplacement'}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/DatabaseReplaced'}}}
        default: {$ref: '#/components/responses/Error'}
  /postgresql/{id}/upgrade:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: upgradeDatabase
      summary: Upgrade a database to a later major version
      description: |
        Every node keeps the replaced directory.
        The request always waits. Once the checks have passed, the cluster goes on without it.
      parameters:
        - {$ref: '#/components/parameters/wait'}
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/DatabaseReplacement'}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/DatabaseReplaced'}}}
        default: {$ref: '#/components/responses/Error'}
  /postgresql/{id}/undo:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: undoDatabase
      summary: Return to the data from before an upgrade or a restore, or cancel one
      description: |
        The commits made since then leave the database.
        The request always waits. Once the checks have passed, the cluster goes on without it.
      parameters:
        - {$ref: '#/components/parameters/wait'}
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/DatabaseReplacement'}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/DatabaseReplaced'}}}
        default: {$ref: '#/components/responses/Error'}
  /postgresql/{id}/cancel:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: cancelDatabaseReplacement
      summary: Cancel a restore, an upgrade or an undo that is under way
      description: |
        The present data stays. The request always waits.
      parameters:
        - {$ref: '#/components/parameters/wait'}
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/DatabaseReplacement'}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/DatabaseReplaced'}}}
        default: {$ref: '#/components/responses/Error'}
  /postgresql/{id}/history:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: getDatabaseHistory
      summary: List the states of a database, with their directories and backups
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/DatabaseHistory'}}}
        default: {$ref: '#/components/responses/Error'}
  /postgresql/{id}/discard:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: discardDatabaseDirectories
      summary: Delete the directories that the nodes have kept
      description: |
        They may hold commits that exist nowhere else. The request always waits.
      parameters:
        - {$ref: '#/components/parameters/wait'}
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/DatabaseReplacement'}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/DatabaseReplaced'}}}
        default: {$ref: '#/components/responses/Error'}
  /postgresql/{id}/recreate:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: recreateDatabase
      summary: Let a database that has lost all data begin as at its creation
      description: |
        The request always waits.
      parameters:
        - {$ref: '#/components/parameters/wait'}
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/DatabaseReplacement'}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/DatabaseReplaced'}}}
        default: {$ref: '#/components/responses/Error'}
components:
  schemas:
    NewDatabase:
      properties:
        database: {type: string, description: A database for an application}
        owner: {type: string, description: The role that owns it. The default is the name of the database.}
        ownerPassword: {type: string, description: 'By default it is random, unless the data is adopted or restored.'}
        tls: {type: string, enum: [offered, required], description: A database that is not adopted offers TLS by default.}
        walDirectory: {type: string, description: The directory below which every node keeps the WAL}
        emptyUnlogged: {type: boolean, description: 'Adopt a directory with unlogged tables, which loses their rows'}
        restore:
          type: object
          description: Make the database from backups. Give either `from` or `repository`.
          properties:
            from: {type: string, description: 'The original, whose nodes, settings and access rules are the defaults'}
            repository: {$ref: '#/components/schemas/DatabaseRepository'}
            time: {type: string, description: 'A time with a zone, or an LSN. The default is the end of the archive.'}
    CreatedDatabase:
      properties:
        database: {type: string}
        owner: {type: string}
        ownerPassword: {type: string, description: Set if it was generated. It cannot be read later.}
        ownerCommand: {type: string, description: A shell command that connects as the owner}
        unlogged: {type: boolean, description: The adoption empties unlogged tables}
        warning: {type: string}
        notRestored: {type: array, items: {type: string}, description: What a restored database lacks of its original}
    CloneInstance:
      properties:
        settingsPending: {type: boolean, description: Its server has yet to try a changed setting or access rule}
    DatabaseReport:
      properties:
        settings: {type: string, description: A digest of the settings and access rules that it has tried}
        altered: {type: string, description: A digest of what ALTER SYSTEM has set}
        position:
          type: object
          description: Where its WAL ends. The instances compare that while the database has no primary.
          additionalProperties: true
        earlier: {type: boolean, description: 'It is empty, but has a directory with earlier data'}
        authority: {type: string, description: The certificate in PEM that has signed that of the server}
    DatabaseReaders:
      type: object
      required: [address]
      properties:
        address: {type: string, description: 'Such as 192.0.2.101/24'}
    DatabaseSettingsChange:
      type: object
      properties:
        set: {type: array, items: {type: string}, description: 'Settings of PostgreSQL, as NAME=VALUE'}
        reset: {type: array, items: {type: string}, description: The names of settings to remove}
        addRules: {type: array, items: {type: string}, description: Lines of pg_hba.conf}
        removeRules: {type: array, items: {type: string}}
        first: {type: boolean, description: The added rules precede the others}
    DatabaseCertificate:
      type: object
      required: [certificate]
      properties:
        certificate: {type: string, description: In PEM}
    DatabaseRepository:
      type: object
      properties:
        location: {type: string, description: 'A directory that all nodes share, or s3://BUCKET/PATH'}
        endpoint: {type: string, description: 'The S3 service, as https://HOST[:PORT]'}
        region: {type: string}
        ca: {type: string, description: The certificates in PEM that verify the service}
        accessKey: {type: string, description: It is stored as a secret.}
        secretKey: {type: string, description: It is stored as a secret.}
        passphrase: {type: string, description: 'It encrypts the backups, and is stored as a secret.'}
    DatabaseBackupPolicy:
      type: object
      description: A field that is left out or empty keeps its value.
      properties:
        repository: {$ref: '#/components/schemas/DatabaseRepository'}
        schedule: {type: string, description: 'An interval such as 6h, or a time in UTC such as 02:30 or Sun 02:30'}
        fullSchedule: {type: string, description: When a scheduled backup is a full one}
        verifySchedule: {type: string, description: 'When the backups are read back, or off'}
        keep: {type: integer, description: The number of full backups to keep}
        keepTime: {type: string, description: 'How far back a restore must reach, such as 30d, or off'}
    DatabaseBackupRequest:
      type: object
      properties:
        full: {type: boolean, description: 'Copy all data, not only the changes since the last backup'}
    DatabaseBackups:
      type: object
      required: [backups]
      properties:
        repository: {type: string, description: Absent while backups are off}
        schedule: {type: string}
        fullSchedule: {type: string}
        verifySchedule: {type: string}
        keep: {type: integer}
        keepTime: {type: string}
        backups: {type: array, items: {$ref: '#/components/schemas/DatabaseBackup'}, description: The oldest first}
    DatabaseBackup:
      type: object
      required: [label, kind, stanza, major, began, ended, bytes, storedBytes, firstWal]
      properties:
        label: {type: string}
        kind: {type: string, description: 'full, or incr for the changes since the last backup'}
        stanza: {type: string, description: The name of its series in pgBackRest}
        major: {type: integer, description: The version of PostgreSQL}
        began: {type: string, format: date-time}
        ended: {type: string, format: date-time, description: The earliest time to which it can be restored}
        bytes: {type: integer, description: The size of the database}
        storedBytes: {type: integer, description: What it adds to the repository}
        damaged: {type: boolean, description: It has pages with wrong checksums}
        firstWal: {type: string}
        endLsn: {type: integer, description: The earliest position at which a restore from it can stop}
        verified: {type: string, format: date-time, description: When its files were last read back}
        unusable: {type: string, description: Why it cannot be restored}
        missingWal: {type: string, description: The first later file of WAL that is missing or damaged}
    DatabaseRestoreTest:
      type: object
      properties:
        time: {type: string, description: A time with a zone. The default is the end of the archive.}
        lsn: {type: string, description: 'A position such as 0/16B3748, instead of a time'}
        node: {type: string, description: The default is a standby.}
    DatabaseRestoreTestResult:
      type: object
      required: [node, backup]
      properties:
        node: {type: string}
        backup: {$ref: '#/components/schemas/DatabaseBackup'}
        lastCommit: {type: string, format: date-time, description: Absent if no commit was replayed}
        seconds: {type: number, description: The duration of the restore}
        skipped: {type: array, items: {type: string}, description: Why other backups have failed}
        warning: {type: string, description: Why the archive may lack the newest commits}
    DatabaseReplacement:
      type: object
      properties:
        time: {type: string, description: 'For a restore, a time with a zone. The default is the end of the archive.'}
        lsn: {type: string, description: 'For a restore, a position such as 0/16B3748 instead of a time'}
        state: {type: string, description: 'For a restore or an undo, the ID of a state in the history'}
        basis: {type: string, description: 'That of a check. The request is refused if the database has changed since.'}
        major: {type: integer, description: 'For an upgrade, the new version'}
        force: {type: boolean, description: As the flag --force of the command with the same name}
        check: {type: boolean, description: 'Make the checks, and change nothing'}
    DatabaseReplaced:
      type: object
      required: [detail]
      properties:
        detail: {type: string, description: 'What was done, or would be'}
        notes: {type: array, items: {type: string}}
        basis: {type: string, description: 'In the answer to a check, a digest of what it has found'}
    DatabaseHistory:
      type: object
      required: [states]
      properties:
        states: {type: array, items: {$ref: '#/components/schemas/DatabaseState'}, description: The oldest first}
        notes: {type: array, items: {type: string}, description: What could not be read}
    DatabaseState:
      type: object
      required: [id]
      properties:
        id: {type: string}
        present: {type: boolean}
        major: {type: integer, description: The version of PostgreSQL}
        ended: {type: string, format: date-time}
        endedBy: {type: string, description: 'restore, upgrade, undo or promotion'}
        directories: {type: array, items: {$ref: '#/components/schemas/KeptDirectory'}}
        backups: {type: integer, description: The number of its backups}
        earliest: {type: string, format: date-time, description: The earliest time to which those can be restored}
    KeptDirectory:
      type: object
      required: [node, path, state]
      properties:
        node: {type: string}
        path: {type: string}
        state: {type: string}
        member: {type: string}
        major: {type: integer}
        written: {type: string, format: date-time, description: When a server last used it}
        fault: {type: string, description: Why the database cannot return to it}
        complete: {type: boolean, description: It is known to have every acknowledged commit of its state}
