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
        does not wait for the resync: follow it at `/clones`. A device that holds the copy already only
        renames it, and needs neither condition. The copy's own path is accepted while it is `unclaimed`.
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
  /replicated-disks/{id}/grow:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: growDisk
      summary: Grow a replicated disk and its file system
      description: |
        Both devices must have been enlarged, and both nodes must be up. The answer does not wait for
        the growth: follow `size` and `growth` of the primary's copy at `/clones`.
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/DiskGrowth'}}}
      responses:
        "200":
          description: The size is stored
          content: {application/json: {schema: {$ref: '#/components/schemas/GrownDisk'}}}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
  /replicated-disks/{id}/compare:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: compareDisk
      summary: Compare the copies of a replicated disk
      description: |
        Both copies must be current and connected. The answer does not wait. The comparison has ended
        when `compared` of both copies at `/clones` is at least its number. The result is in
        `differingBytes` and `readError`.
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
      responses:
        "200":
          description: The comparison is ordered
          content: {application/json: {schema: {$ref: '#/components/schemas/OrderedComparison'}}}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
  /replicated-disks/{id}/repair:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: repairDisk
      summary: Overwrite the blocks in which the copies of a replicated disk differ
      description: |
        Both copies must be current and connected, and known to differ. Unless the named node is the
        primary, the request first moves the disk's group there, and waits for that (5 minutes without
        `wait`). The answer does not wait for the repair: follow `differingBytes` at `/clones`.
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
        - {$ref: '#/components/parameters/wait'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/DiskRepair'}}}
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
    DiskGrowth:
      type: object
      properties:
        size: {type: integer, description: A multiple of 4096 bytes. The default is all that the smaller device holds.}
    GrownDisk:
      type: object
      required: [name, size, previousSize]
      properties:
        name: {type: string}
        size: {type: integer, description: In bytes}
        previousSize: {type: integer, description: It equals `size` if an earlier request has stored that.}
    OrderedComparison:
      type: object
      required: [number]
      properties:
        number: {type: integer}
    DiskRepair:
      type: object
      required: [node]
      properties:
        node: {type: string, description: The node with the copy to keep}
