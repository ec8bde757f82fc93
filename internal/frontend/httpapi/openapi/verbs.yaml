paths:
  /groups/{id}/restart:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: restartGroup
      summary: Restart the running resources of a group
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/wait'}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "202": {$ref: '#/components/responses/Pending'}
        default: {$ref: '#/components/responses/Error'}
  /groups/{id}/cancel:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: cancelMove
      summary: Cancel the queued move or the migration of a group
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "202": {$ref: '#/components/responses/Pending'}
        default: {$ref: '#/components/responses/Error'}
  /nodes/{id}/outcome:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: awaitDrain
      summary: Wait for the drain of a node; the parameter wait is required
      parameters:
        - {$ref: '#/components/parameters/wait'}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        default: {$ref: '#/components/responses/Error'}
  /clones/{id}/outcome:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: awaitClone
      summary: Wait for a clone; the parameter wait is required
      parameters:
        - {name: goal, in: query, required: true, schema: {type: string, enum: [online, offline]}}
        - {$ref: '#/components/parameters/wait'}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        default: {$ref: '#/components/responses/Error'}
  /groups/{id}/outcome:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: awaitGroup
      summary: Wait for a group; the parameter wait is required
      parameters:
        - {name: node, in: query, schema: {type: string}, description: The node on which the group must end}
        - {$ref: '#/components/parameters/goal'}
        - {$ref: '#/components/parameters/wait'}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        default: {$ref: '#/components/responses/Error'}
  /resources/{id}/outcome:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: awaitResource
      summary: Wait for a resource; the parameter wait is required
      parameters:
        - {$ref: '#/components/parameters/goal'}
        - {$ref: '#/components/parameters/wait'}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        default: {$ref: '#/components/responses/Error'}
  /resources/{id}/fail:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: failResource
      summary: Make a resource fail, to test its recovery
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "202": {$ref: '#/components/responses/Pending'}
        default: {$ref: '#/components/responses/Error'}
  /resources/{id}/regroup:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: regroupResource
      summary: Move a resource, its providers and its dependents to another group
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/Regroup'}}}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
  /resources/{id}/secrets:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: listResourceSecrets
      summary: List the secrets of a resource, without their values
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/ResourceSecret'}}}}
        default: {$ref: '#/components/responses/Error'}
  /resources/{id}/secrets/{name}:
    parameters: [{$ref: '#/components/parameters/id'}, {$ref: '#/components/parameters/resourceSecret'}]
    put:
      operationId: setResourceSecret
      summary: Set a private property as a secret
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/NewResourceSecret'}}}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
    delete:
      operationId: deleteResourceSecret
      summary: Remove a secret
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
  /resources/{id}/merged-output:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: getMergedOutput
      summary: Read the output of a resource on all nodes; needs full access
      x-access: all
      parameters:
        - {name: tail, in: query, schema: {type: integer, minimum: 0}, description: Lines before the end on each node; default 200}
        - {name: from, in: query, schema: {type: string}, description: The field next of an earlier page}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/MergedOutput'}}}
        default: {$ref: '#/components/responses/Error'}
  /resource-types:
    post:
      operationId: createResourceType
      summary: Create a resource type; its handler must be installed on the nodes
      parameters:
        - {$ref: '#/components/parameters/rehearse'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/NewResourceType'}}}
      responses:
        "201": {$ref: '#/components/responses/Done'}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
  /resource-types/{id}:
    delete:
      operationId: deleteResourceType
      summary: Delete a resource type that has no resources
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
      responses:
        "204": {description: Done}
        default: {$ref: '#/components/responses/Error'}
  /networks/{id}:
    patch:
      operationId: updateNetwork
      summary: Rename a network
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/NetworkChange'}}}
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/Network'}}}
        "204": {$ref: '#/components/responses/Unread'}
        default: {$ref: '#/components/responses/Error'}
  /nodes/{id}/why:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: explainNode
      summary: Get the state of a node, and the events that have led to it
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/NodeExplanation'}}}
        default: {$ref: '#/components/responses/Error'}
components:
  parameters:
    goal:
      name: goal
      in: query
      schema: {type: string, enum: [settled, online, offline]}
      description: The default is settled, which is any lasting state except Failed
    resourceSecret: {name: name, in: path, required: true, schema: {type: string}, description: 'A private property, or Environment.VARIABLE'}
  schemas:
    Regroup:
      type: object
      required: [group]
      properties:
        group: {type: string}
    ResourceSecret:
      type: object
      required: [name, lost]
      properties:
        name: {type: string}
        lost: {type: boolean, description: The cluster has only its name}
    NewResourceSecret:
      type: object
      required: [value]
      properties:
        value: {type: string, description: At most 32 KiB}
    MergedOutput:
      type: object
      required: [lines, next, more]
      properties:
        lines: {type: array, items: {$ref: '#/components/schemas/MergedLine'}, description: 'One page of each node, ordered by time'}
        next: {type: string, description: 'The position after these lines, for the parameter from'}
        more: {type: boolean, description: More lines follow already}
        problems: {type: object, additionalProperties: {type: string}, description: 'Why output is missing, by node'}
    MergedLine:
      type: object
      required: [node, time, source, text]
      properties:
        node: {type: string}
        time: {type: string, format: date-time}
        source: {type: string}
        text: {type: string}
    NewResourceType:
      type: object
      required: [name, handler]
      properties:
        name: {type: string}
        handler: {type: string, description: The program that handles its resources}
        displayName: {type: string, description: 'Default: the name'}
        looksAlive: {type: integer, description: Milliseconds between two quick checks; default 5000}
        isAlive: {type: integer, description: Milliseconds between two thorough checks; default 60000}
    NetworkChange:
      type: object
      properties:
        name: {type: string}
    NodeExplanation:
      type: object
      required: [node, events]
      properties:
        node: {$ref: '#/components/schemas/Node'}
        events: {type: array, items: {$ref: '#/components/schemas/HistoryEntry'}, description: Newest first}
