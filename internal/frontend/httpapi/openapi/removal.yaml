paths:
  /postgresql/{id}:
    parameters: [{$ref: '#/components/parameters/id'}]
    delete:
      operationId: deleteDatabase
      summary: Stop a database, and delete what its creation has made
      description: |
        That is the clone, its primary role, its address, and their group unless it has other resources.
        No data is deleted. Nothing is stopped if another object needs one of these. The request waits
        until they have stopped, by default for 5 minutes.
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
        - {$ref: '#/components/parameters/wait'}
      responses:
        "200": {$ref: '#/components/responses/Removed'}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
  /replicated-disks/{id}:
    parameters: [{$ref: '#/components/parameters/id'}]
    delete:
      operationId: deleteReplicatedDisk
      summary: Stop a replicated disk, and delete what its creation has made
      description: |
        That is the clone, its primary role, the Physical Disk NAME-disk, and an emptied group NAME-primary.
        No data is deleted. Nothing is stopped if another object needs one of these. The request waits
        until they have stopped, by default for 5 minutes.
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
        - {$ref: '#/components/parameters/wait'}
      responses:
        "200": {$ref: '#/components/responses/Removed'}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
  /fileservers/{id}:
    delete:
      operationId: deleteFileServer
      summary: Stop a file server, and delete what its creation has made
      description: |
        That is the server, all its shares, and its name and address unless another resource uses them.
        No data is deleted. Nothing is stopped if another object needs one of these. The request waits
        until they have stopped, by default for 5 minutes.
      parameters:
        - {$ref: '#/components/parameters/rehearse'}
        - {$ref: '#/components/parameters/wait'}
      responses:
        "200": {$ref: '#/components/responses/Removed'}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
components:
  responses:
    Removed:
      description: Deleted
      content: {application/json: {schema: {$ref: '#/components/schemas/Removal'}}}
  schemas:
    Removal:
      type: object
      additionalProperties: false
      required: [name, resources, groups, notes]
      properties:
        name: {type: string}
        clone: {type: string, description: 'The deleted clone, whose instances and their groups are not listed.'}
        resources: {type: array, items: {type: string}, description: The names of the deleted resources.}
        groups: {type: array, items: {type: string}, description: The names of the deleted groups.}
        notes: {type: array, items: {type: string}, description: Sentences about the data and the objects that stay.}
