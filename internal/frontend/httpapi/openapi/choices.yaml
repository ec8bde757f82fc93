paths:
  /choices/units:
    get:
      operationId: listUnitChoices
      x-access: all
      summary: List the systemd units of the nodes that a Generic Service can name
      description: |
        Templates, aliases, masked units and those of systemd itself are left out. A node without systemd lists its init scripts.
      responses:
        "200": {$ref: '#/components/responses/Choices'}
        default: {$ref: '#/components/responses/Error'}
  /choices/guests:
    get:
      operationId: listGuestChoices
      x-access: all
      summary: List the guests that libvirt has defined on the nodes
      description: |
        They are those of `qemu:///system`.
      responses:
        "200": {$ref: '#/components/responses/Choices'}
        default: {$ref: '#/components/responses/Error'}
  /choices/blank-disks:
    get:
      operationId: listBlankDiskChoices
      x-access: all
      summary: List the devices of the nodes that could hold a copy of a replicated disk
      description: |
        They are the unused disks, partitions and logical volumes of at least 32 MiB that have a link in /dev/disk/by-id and no signature.
      responses:
        "200": {$ref: '#/components/responses/Choices'}
        default: {$ref: '#/components/responses/Error'}
components:
  responses:
    Choices:
      description: The nodes are asked for each request, for up to 15 s. Each lists at most 1,000 entries.
      content: {application/json: {schema: {$ref: '#/components/schemas/NodeChoices'}}}
  schemas:
    NodeChoices:
      type: object
      required: [choices, missing]
      properties:
        choices: {type: array, items: {$ref: '#/components/schemas/NodeChoice'}, description: Sorted by name}
        missing: {type: array, items: {$ref: '#/components/schemas/MissingNode'}}
    NodeChoice:
      type: object
      required: [name, nodes, lacking]
      properties:
        name: {type: string}
        size: {type: integer, format: int64, description: 'Of a disk, in bytes'}
        nodes: {type: array, items: {type: string}, description: The nodes that have it}
        lacking: {type: array, items: {type: string}, description: The nodes whose complete list does not have it}
