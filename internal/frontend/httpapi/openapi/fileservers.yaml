paths:
  /fileservers:
    post:
      operationId: createFileServer
      summary: Create a file server with its address, name and first share, and begin to start it
      description: |
        Each possible owner is checked before anything changes. The server joins the group of its disk. With a device,
        or a disk of Available Storage, it gets a new group. It serves when the resource in `share` is online.
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/NewFileServer'}}}
      responses:
        "201":
          description: Created
          content: {application/json: {schema: {$ref: '#/components/schemas/CreatedFileServer'}}}
        default: {$ref: '#/components/responses/Error'}
  /fileservers/{id}:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: getFileServer
      x-access: all
      summary: Show the users and the domain of an online file server
      description: |
        The path names the file server, its resource or its group.
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/FileServer'}}}
        default: {$ref: '#/components/responses/Error'}
  /fileservers/{id}/accounts:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: changeFileServerAccounts
      summary: Add, change or remove a user of an online file server, or join it to a domain
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/FileServerChange'}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/FileServer'}}}
        default: {$ref: '#/components/responses/Error'}
components:
  schemas:
    NewFileServer:
      type: object
      additionalProperties: false
      required: [name, disk, address, share]
      properties:
        name: {type: string}
        disk: {type: string, description: 'A replicated disk, a Physical Disk resource, or a shared device.'}
        address: {type: string, description: ADDRESS or ADDRESS/PREFIX.}
        share: {type: string, description: The name of the first share and of its directory.}
        mount: {type: string, description: For a disk without a Physical Disk. The default is /srv/NAME in lower case.}
    CreatedFileServer:
      type: object
      additionalProperties: false
      required: [name, group, server, share, path, directory]
      properties:
        name: {type: string}
        group: {type: string}
        server: {type: string, description: The name of the File Server resource.}
        share: {type: string, description: The name of the File Share resource.}
        path: {type: string, description: The UNC path of the share.}
        directory: {type: string}
        warnings: {type: array, items: {type: string}}
    FileServer:
      type: object
      additionalProperties: false
      required: [users]
      properties:
        users:
          type: array
          items:
            type: object
            additionalProperties: false
            required: [name, uid]
            properties:
              name: {type: string}
              uid: {type: integer, format: int64}
        domain: {type: string}
        note: {type: string, description: Something that the administrator should know.}
    FileServerChange:
      type: object
      additionalProperties: false
      required: [verb, user]
      properties:
        verb: {type: string, enum: [add user, set password, remove user, join]}
        user: {type: string, description: 'For join, an account that may add computers to the domain.'}
        password: {type: string, format: password}
        domain: {type: string, description: 'For join, the name of the domain in DNS.'}
