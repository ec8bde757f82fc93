paths:
  /log:
    get:
      operationId: getLog
      summary: 'Get the cluster log of all nodes, newest first'
      parameters:
        - {$ref: '#/components/parameters/logNode'}
        - {$ref: '#/components/parameters/logSince'}
        - {$ref: '#/components/parameters/logUntil'}
        - {$ref: '#/components/parameters/logText'}
        - {$ref: '#/components/parameters/logLimit'}
        - {name: level, in: query, schema: {type: string, enum: [trace, debug, info, warn, error]}, description: The least level}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Log'}}}
        default: {$ref: '#/components/responses/Error'}
  /audit:
    get:
      operationId: getAudit
      summary: 'Get the audit log of all nodes, newest first'
      x-access: all
      parameters:
        - {$ref: '#/components/parameters/logSince'}
        - {$ref: '#/components/parameters/logUntil'}
        - {$ref: '#/components/parameters/logText'}
        - {$ref: '#/components/parameters/logLimit'}
        - {name: account, in: query, schema: {type: string}, description: Only this account or SID}
        - {name: refused, in: query, schema: {type: boolean}, description: Only denied calls and refused logons}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Audit'}}}
        default: {$ref: '#/components/responses/Error'}
  /node-processes:
    get:
      operationId: listNodeProcesses
      summary: Get the version and the uptime of clusd on each node
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/NodeProcesses'}}}
        default: {$ref: '#/components/responses/Error'}
components:
  parameters:
    logNode: {name: node, in: query, schema: {type: string}, description: Only this node}
    logSince: {name: since, in: query, schema: {type: string}, description: 'Only entries from this time on: RFC 3339, or an age such as 15m'}
    logUntil: {name: until, in: query, schema: {type: string}, description: 'Only entries up to and including this time, in the same form'}
    logText: {name: text, in: query, schema: {type: string, maxLength: 256}, description: 'Only entries that contain this text, in any letter case'}
    logLimit: {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 1000, default: 200}}
  schemas:
    MissingNode:
      description: A node whose part of the answer is missing
      type: object
      required: [node, reason]
      properties:
        node: {type: string}
        reason: {type: string}
    Log:
      type: object
      required: [entries, more, missing]
      properties:
        entries: {type: array, items: {$ref: '#/components/schemas/LogEntry'}}
        more: {type: boolean, description: Older entries match too}
        missing: {type: array, items: {$ref: '#/components/schemas/MissingNode'}}
    LogEntry:
      type: object
      required: [time, node, level, subsystem, text]
      properties:
        time: {type: string, format: date-time}
        node: {type: string}
        level: {type: string}
        subsystem: {type: string}
        text: {type: string, description: 'The message, and its fields as NAME=VALUE'}
    Audit:
      type: object
      required: [entries, more, missing]
      properties:
        entries: {type: array, items: {$ref: '#/components/schemas/AuditEntry'}}
        more: {type: boolean, description: Older entries match too}
        missing: {type: array, items: {$ref: '#/components/schemas/MissingNode'}}
    AuditEntry:
      type: object
      required: [time, account, from, call, outcome, what]
      properties:
        time: {type: string, format: date-time}
        node: {type: string, description: The node that keeps the entry. Absent if all nodes do.}
        account: {type: string}
        from: {type: string, description: The address of the client}
        call: {type: string}
        outcome: {type: string, description: 'changed, asked, denied or refused'}
        what: {type: string}
    NodeProcesses:
      type: object
      required: [nodes, missing]
      properties:
        nodes: {type: array, items: {$ref: '#/components/schemas/NodeProcess'}}
        missing: {type: array, items: {$ref: '#/components/schemas/MissingNode'}}
    NodeProcess:
      type: object
      required: [node, version, uptimeSeconds, load, cpus]
      properties:
        node: {type: string}
        version: {type: string}
        uptimeSeconds: {type: number, description: Since the cluster service was started or reloaded}
        load: {type: number, description: The machine's load average of one minute}
        cpus: {type: integer}
