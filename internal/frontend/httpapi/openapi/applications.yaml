paths:
  /applications:
    get:
      operationId: listApplications
      summary: List the applications by name, with their health and availability
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Application'}}}}
        default: {$ref: '#/components/responses/Error'}
  /applications/{id}:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: getApplication
      summary: Get an application
      description: If a group and a clone have the same name, only their IDs are accepted.
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Application'}}}
        default: {$ref: '#/components/responses/Error'}
  /incidents:
    get:
      operationId: listIncidents
      summary: List the incidents that last, and then the others, newest first
      description: An incident is recorded about 0.5 s after its cause. That causes no event in the stream.
      parameters:
        - {name: application, in: query, schema: {type: string}, description: 'Only this application, which may be a deleted one'}
        - {name: since, in: query, schema: {type: string}, description: 'Leaves out those that ended before this time: RFC 3339, or an age such as 24h'}
        - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 4096, default: 100}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Incident'}}}}
        default: {$ref: '#/components/responses/Error'}
components:
  schemas:
    Application:
      description: A group, or a clone with all its groups. A replicated disk is a part of the group that uses it.
      type: object
      required: [id, name, kind, addresses, nodes, health, problems, failover, standbys, groups, clones]
      properties:
        id: {type: string, description: 'That of the group, or "clone:" and the name of the clone in lower case'}
        name: {type: string}
        kind: {type: string, enum: [database, virtual-machine, file-server, container, service, disk, address, empty]}
        addresses: {type: array, items: {type: string}, description: 'IP addresses, and then network names'}
        nodes: {type: array, items: {type: string}, description: Where it serves or starts}
        health:
          type: string
          enum: [healthy, warning, critical, starting, down, offline]
          description: 'It serves if this is healthy, warning or critical'
        problems: {type: array, items: {type: string}, description: The first 5 problems that concern it}
        failover: {$ref: '#/components/schemas/ApplicationFailover'}
        standbys: {type: array, items: {$ref: '#/components/schemas/ApplicationStandby'}, description: The other nodes that may own it}
        moveSeconds: {type: number, description: How long its last move or restart has interrupted it; absent if there was none}
        groups: {type: array, items: {$ref: '#/components/schemas/ApplicationGroup'}, description: Those that clients use come first}
        clones: {type: array, items: {type: string}}
        availability: {$ref: '#/components/schemas/Availability'}
        incident: {$ref: '#/components/schemas/Incident'}
    ApplicationStandby:
      type: object
      required: [node]
      properties:
        node: {type: string}
        lastServed: {type: string, format: date-time, description: When the application stopped serving there; absent if it never has served there}
    ApplicationGroup:
      type: object
      required: [id, name]
      properties:
        id: {type: string}
        name: {type: string}
    ApplicationFailover:
      description: Whether the application would serve again if its node were lost now
      type: object
      required: [verdict]
      properties:
        verdict: {type: string, enum: ["yes", "no", unknown, not-running]}
        why: {type: string, description: The reason for no and unknown}
    Availability:
      description: The last 30 days in UTC, today included. An application that has never served has none.
      type: object
      required: [since, ratio, downSeconds, days]
      properties:
        since: {type: string, format: date-time, description: 'The start of those days, or when it first served'}
        ratio: {type: number, minimum: 0, maximum: 1}
        downSeconds: {type: number}
        days: {type: array, items: {$ref: '#/components/schemas/Downtime'}, description: 'The days on which it was down, oldest first'}
    Downtime:
      type: object
      required: [date, downSeconds]
      properties:
        date: {type: string, format: date}
        downSeconds: {type: number}
    Incident:
      description: A time in which an application should have served, and did not. An Application has only the one that lasts.
      type: object
      required: [id, application, name, began, interruptions, downSeconds, cause, why, settled]
      properties:
        id: {type: string}
        application: {type: string, description: Its ID}
        name: {type: string, description: The name that the application had}
        began: {type: string, format: date-time}
        beganBy: {type: string, format: date-time, description: Set if the start is known only to lie between began and this time}
        ended: {type: string, format: date-time, description: Absent while the incident lasts}
        outcome: {type: string, enum: [recovered, taken-offline, removed]}
        interruptions: {type: integer, description: A failure within 10 s of a return continues the incident}
        downSeconds: {type: number, description: The sum of the interruptions}
        cause: {type: string, enum: [node-lost, cluster-down, lease-lost, resource-failed, network-failed, cannot-serve, planned]}
        why: {type: string, description: 'Completes "it was down, because"'}
        from: {type: string, description: The node on which it served before}
        to: {type: string, description: The node on which it served afterwards}
        settled: {type: boolean, description: 'It has ended, and no further interruption can continue it'}
        text: {type: string, description: 'The incident as one sentence, with times in UTC'}
