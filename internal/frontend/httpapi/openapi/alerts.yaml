paths:
  /alerts/receivers:
    get:
      operationId: listAlertReceivers
      summary: List the cluster's alert receivers without their secrets
      x-access: all
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/AlertReceiver'}}}}
        default: {$ref: '#/components/responses/Error'}
  /alerts/receivers/{id}:
    parameters: [{name: id, in: path, required: true, schema: {type: string}, description: The name of a receiver}]
    put:
      operationId: setAlertReceiver
      summary: Add a receiver, or replace all its settings and secrets
      parameters:
        - {$ref: '#/components/parameters/rehearse'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/AlertSettings'}}}
      responses:
        "204": {description: Done}
        default: {$ref: '#/components/responses/Error'}
    delete:
      operationId: removeAlertReceiver
      summary: Remove a receiver
      parameters:
        - {$ref: '#/components/parameters/rehearse'}
      responses:
        "204": {description: Done}
        default: {$ref: '#/components/responses/Error'}
  /alerts/test:
    post:
      operationId: testAlerts
      summary: Send a test event from every node that is up
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/AlertTest'}}}
      responses:
        "200":
          description: The result for each receiver and node, also if deliveries have failed
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/AlertResult'}}}}
        default: {$ref: '#/components/responses/Error'}
components:
  schemas:
    AlertSettings:
      type: object
      description: Exactly one of webhook, script and mail is required.
      properties:
        webhook: {type: string, description: A URL}
        script: {type: string, description: The absolute path of a program on every node}
        mail: {$ref: '#/components/schemas/AlertMail'}
        format: {$ref: '#/components/schemas/AlertFormat'}
        problemsOnly: {type: boolean, description: Send only problems and unplanned incidents}
    AlertFormat:
      type: string
      enum: [slack, teams, alertmanager]
      description: The shape of a webhook's body. Without it, the body is the event as JSON.
    AlertMail:
      type: object
      required: [server, from, to]
      properties:
        server: {type: string, description: 'HOST:PORT'}
        tls: {type: string, description: 'starttls, tls or none; the default is tls at port 465, and otherwise starttls'}
        user: {type: string}
        password: {type: string, description: No response has it}
        from: {type: string}
        to: {type: array, items: {type: string}}
    AlertReceiver:
      type: object
      required: [name, kind, target, problemsOnly]
      properties:
        name: {type: string}
        kind: {type: string, enum: [webhook, script, mail]}
        target: {type: string, description: 'For a webhook only the scheme, host and port'}
        mail: {$ref: '#/components/schemas/AlertMail'}
        format: {$ref: '#/components/schemas/AlertFormat'}
        problemsOnly: {type: boolean}
    AlertTest:
      type: object
      properties:
        receiver: {type: string, description: 'The default is all, with those in clusd.yaml'}
    AlertResult:
      type: object
      required: [receiver, node]
      properties:
        receiver: {type: string, description: Empty if the node could not run the test}
        node: {type: string}
        error: {type: string, description: Absent if the receiver has accepted the event}
