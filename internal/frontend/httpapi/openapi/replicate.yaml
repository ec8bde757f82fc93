paths:
  /replicated-disks:
    post:
      operationId: replicateDisk
      summary: Create a disk that is replicated between two nodes, and start it
      description: |
        Both nodes are checked first, and a refusal names all faults. The clone, its primary role and
        the Physical Disk are created in one transaction. The answer does not wait for the start:
        follow it at `/clones`.
      parameters:
        - {$ref: '#/components/parameters/rehearse'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/NewReplicatedDisk'}}}
      responses:
        "201":
          description: Created
          content: {application/json: {schema: {$ref: '#/components/schemas/CreatedReplicatedDisk'}}}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
  /replicated-disks/{id}/replace:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: replaceDiskCopy
      summary: Replace one copy of a replicated disk
      description: |
        The remaining copy must be current, and the replaced one must not be the primary. The answer
        does not wait for the resync: follow it at `/clones`.
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/DiskCopyReplacement'}}}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
components:
  schemas:
    NewReplicatedDisk:
      type: object
      required: [name]
      properties:
        name: {type: string}
        devices: {type: array, items: {type: string}, description: NODE=DEVICE for each of the two copies. Only `adopt` can do without.}
        addresses: {type: array, items: {type: string}, description: NODE=ADDRESS for each copy. The default is the nodes' own.}
        port: {type: integer, description: The default is the first free one from 7788.}
        fileSystem: {type: string, enum: [ext4, xfs, none], description: The default is ext4.}
        adopt: {type: string, description: The DRBD resource whose data the disk takes over. It must be down.}
        group: {type: string, description: It is created if it is missing. The default is NAME-primary.}
        mountPoint: {type: string, description: The Physical Disk NAME-disk mounts the disk there.}
    CreatedReplicatedDisk:
      type: object
      required: [name, group, device, devices, size, port]
      properties:
        name: {type: string}
        group: {type: string}
        device: {type: string, description: The device through which the primary uses the disk}
        devices: {type: array, items: {type: string}}
        size: {type: integer, description: In bytes}
        port: {type: integer}
        warning: {type: string}
    DiskCopyReplacement:
      type: object
      required: [node, with]
      properties:
        node: {type: string, description: The node whose copy is given up. It may be down or evicted.}
        with: {type: string, description: NODE=DEVICE of the new copy}
        address: {type: string, description: Only for a disk with `Addresses`. The default is in the network of the other copy.}
