paths:
  /clones:
    post:
      operationId: createClone
      summary: Create a clone
      parameters:
        - {$ref: '#/components/parameters/rehearse'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/NewClone'}}}
      responses:
        "201":
          description: Created
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/Clone'}}}
        "204": {$ref: '#/components/responses/Unread'}
        default: {$ref: '#/components/responses/Error'}
  /clones/{id}:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: getClone
      summary: Show a clone
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/Clone'}}}
        default: {$ref: '#/components/responses/Error'}
    patch:
      operationId: updateClone
      summary: Change the given settings of a clone, all or none
      parameters:
        - {name: force, in: query, schema: {type: boolean}, description: Even if that removes the only current copy of a clone's data}
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/CloneChange'}}}
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/Clone'}}}
        "204": {$ref: '#/components/responses/Unread'}
        default: {$ref: '#/components/responses/Error'}
    delete:
      operationId: deleteClone
      summary: Delete a clone with its instances and roles
      description: |
        The clone must be offline, unless `force` is set. Then the request waits until it has stopped,
        by default for 5 minutes. A clone that could not be deleted is not stopped.
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
        - {$ref: '#/components/parameters/wait'}
        - {name: force, in: query, schema: {type: boolean}, description: Stop the clone first}
      responses:
        "204": {description: 'Deleted, or a dry run has found no objection'}
        default: {$ref: '#/components/responses/Error'}
  /clones/{id}/properties:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: getCloneProperties
      summary: List the properties that a clone gives its instances
      description: |
        A property that the clone does not set has no value.
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Property'}}}}
        default: {$ref: '#/components/responses/Error'}
  /clones/{id}/online:
    post:
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
        - {$ref: '#/components/parameters/wait'}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "204": {$ref: '#/components/responses/Valid'}
  /clones/{id}/offline:
    post:
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
        - {$ref: '#/components/parameters/wait'}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "204": {$ref: '#/components/responses/Valid'}
  /clones/{id}/switchover:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: switchoverClone
      summary: Demote the primary, and promote the best other instance or the one named
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
        - {$ref: '#/components/parameters/wait'}
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/Target'}}}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "202": {$ref: '#/components/responses/Pending'}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
  /clones/{id}/promote:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: promoteClone
      summary: Name the primary by hand, which may lose data
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
        - {$ref: '#/components/parameters/wait'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/Promotion'}}}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "202": {$ref: '#/components/responses/Pending'}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
  /clones/{id}/whatif:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: whatIfClone
      summary: Predict the effects of an action on a clone
      x-access: read
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/CloneWhatIf'}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/CloneForecast'}}}
        default: {$ref: '#/components/responses/Error'}
  /postgresql:
    post:
      parameters:
        - {$ref: '#/components/parameters/rehearse'}
      responses:
        "204": {$ref: '#/components/responses/Valid'}
  /postgresql/{id}/restart:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: restartPostgreSQL
      summary: Restart the standbys one by one, and then switch over
      description: |
        The request itself takes the steps, so it always waits, by default for 5 minutes. If it ends
        early, the cluster finishes the present step, and the other servers keep running.
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
        - {$ref: '#/components/parameters/wait'}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
components:
  schemas:
    NewDatabase:
      properties:
        common: {$ref: '#/components/schemas/Values'}
        private: {$ref: '#/components/schemas/Values'}
    NewClone:
      type: object
      description: A new clone is offline.
      required: [name, type]
      properties:
        name: {type: string}
        type: {type: string}
        promotedMax: {type: integer, description: The number of primaries; 0 if it is not promotable}
        notify: {type: boolean, description: 'Tell the instances of each start, stop, promotion and demotion'}
        nodes: {type: array, items: {type: string}, description: The nodes that run an instance; empty for all}
        needsClones: {type: array, items: {type: string}}
        needsAttributes: {type: array, items: {type: string}}
        promoteByScore: {type: boolean}
        common: {$ref: '#/components/schemas/Values'}
        private: {$ref: '#/components/schemas/Values'}
        secrets:
          type: object
          description: Private properties to store encrypted. Null removes one.
          additionalProperties: {type: string, nullable: true}
    CloneChange:
      type: object
      properties:
        notify: {type: boolean, description: 'Tell the instances of each start, stop, promotion and demotion'}
        nodes: {type: array, items: {type: string}, description: The nodes that run an instance; empty for all}
        needsClones: {type: array, items: {type: string}}
        needsAttributes: {type: array, items: {type: string}}
        promoteByScore: {type: boolean}
        common: {$ref: '#/components/schemas/Values'}
        private: {$ref: '#/components/schemas/Values'}
        secrets:
          type: object
          description: Private properties to store encrypted. Null removes one.
          additionalProperties: {type: string, nullable: true}
    Promotion:
      type: object
      required: [node]
      properties:
        node: {type: string}
        acceptDataLoss: {type: boolean, description: 'It must be true, except in a dry run. Every write that the node lacks is lost.'}
    CloneWhatIf:
      type: object
      required: [action]
      properties:
        action: {type: string, enum: [offline, delete, switchover, promote]}
        node: {type: string, description: The target of switchover or promote}
    CloneForecast:
      type: object
      required: [forecast]
      properties:
        forecast: {$ref: '#/components/schemas/Forecast'}
        warning: {type: string, description: The data that the action may lose}
