components:
  schemas:
    MigrationKind:
      type: string
      enum: [live, quick, none]
      description: 'How virtual machines move: while they run, by save and restore, or with a reboot'
    Migration:
      type: object
      description: A migration or a save that has not ended
      required: [phase, from, percent]
      properties:
        kind: {type: string, enum: [live, quick], description: Absent while it waits for its turn}
        phase: {type: string, enum: [waiting, checking, sending, moving, resuming, aborting, returning]}
        from: {type: string}
        to: {type: string, description: Absent for a save}
        percent: {type: integer, description: The part of the memory that has been sent}
        since: {type: string, format: date-time}
    MigrationResult:
      type: object
      description: The last migration or save that has ended. A stop of the whole cluster forgets it.
      required: [id, from]
      properties:
        id: {type: string, description: Tells two results of a group apart}
        kind: {type: string, enum: [live, quick], description: Absent if it ended before its turn}
        from: {type: string}
        to: {type: string, description: Absent for a save}
        time: {type: string, format: date-time}
        failure: {type: string, description: The cause; absent after a success}
        cancelled: {type: boolean}
        reboots: {type: boolean, description: A guest has lost its memory}
    Offline:
      type: object
      properties:
        save: {type: boolean, description: 'True saves virtual machines. False stops them, and discards saved memory. By default their OfflineAction decides.'}
    MoveTarget:
      properties:
        migration: {$ref: '#/components/schemas/MigrationKind'}
    WhatIf:
      properties:
        migration: {$ref: '#/components/schemas/MigrationKind'}
        save: {type: boolean, description: For the events group-offline and resource-offline}
    GroupsWhatIf:
      properties:
        migration: {$ref: '#/components/schemas/MigrationKind'}
        save: {type: boolean, description: For the action offline}
    Group:
      properties:
        migration: {$ref: '#/components/schemas/Migration'}
        lastMigration: {$ref: '#/components/schemas/MigrationResult'}
    Explanation:
      properties:
        migration: {$ref: '#/components/schemas/Migration'}
        lastMigration: {$ref: '#/components/schemas/MigrationResult'}
    Resource:
      properties:
        saved: {type: boolean, description: It is a virtual machine that continues from its saved memory at its next start}
    Member:
      properties:
        saved: {type: boolean, description: It is a virtual machine that continues from its saved memory at its next start}
    Effect:
      properties:
        migration: {$ref: '#/components/schemas/MigrationKind'}
        guests: {type: string, description: 'What would happen to each running virtual machine, and why. migration is the worst of their kinds.'}
    RebalanceMove:
      properties:
        migration: {$ref: '#/components/schemas/MigrationKind'}
        guests: {type: string, description: 'What would happen to each running virtual machine, and why. migration is the worst of their kinds.'}
