openapi: 3.0.3
info:
  title: clusd HTTP API
  version: "1"
  description: |
    Reads and changes a clusd cluster. Any node accepts any request.

    `{id}` in a path is the ID or the name of an object, percent-encoded. Requests other than GET
    need full access, except those of `/session` and those whose `x-access` says otherwise. A body is
    JSON and needs `Content-Type: application/json`. With the session cookie, every request other
    than GET also needs the header `X-Requested-With` with any value. A request with that header
    gets a 401 without `WWW-Authenticate`, so that a browser shows no password dialog.

    An unknown, repeated or empty query parameter is an error, and so is an unknown field of a body.
    So is a precondition header that the operation does not list.

    If a request sets properties that have no effect, the header `Clusd-Warning` of the answer names them.
    It also warns of a heartbeat threshold or delay that gives another time than on Windows.

    Later versions add fields, events and states. Ignore those that you do not know.
servers:
  - url: /api/v1
security:
  - basic: []
  - negotiate: []
  - cookie: []
  - bearer: []
paths:
  /openapi.yaml:
    get:
      operationId: getOpenAPI
      summary: Get this document
      security: []
      responses:
        "200":
          description: OK
          content: {application/yaml: {schema: {type: string}}}
        default: {$ref: '#/components/responses/Error'}
  /session:
    get:
      operationId: getSession
      summary: 'Get the caller''s account and access'
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Session'}}}
        default: {$ref: '#/components/responses/Error'}
    post:
      operationId: login
      summary: Log in and receive the session cookie
      description: |
        Without a body, the request must authenticate by Negotiate or Basic.
      security: []
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/Login'}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Session'}}}
        default: {$ref: '#/components/responses/Error'}
    delete:
      operationId: logout
      summary: End the session of the cookie
      responses:
        "204": {description: Done}
        default: {$ref: '#/components/responses/Error'}
  /overview:
    get:
      operationId: getOverview
      summary: 'Get the health of the cluster, its problems and what to do'
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Overview'}}}
        default: {$ref: '#/components/responses/Error'}
  /state:
    get:
      operationId: getState
      summary: Get all objects
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/State'}}}
        default: {$ref: '#/components/responses/Error'}
  /events:
    get:
      operationId: streamEvents
      summary: Follow changes as server-sent events
      description: |
        The data of each event is one line of JSON.

        | Event | Data | Sent |
        |---|---|---|
        | `state` | State | first; it replaces all objects |
        | `change` | Change | when objects have changed |
        | `overview` | Overview | after the first `state`, and when the overview has changed |
        | `ping` | `{}` | every 2 s; reconnect after 6 s without any event |
        | `error` | Error | last, if the session has ended or the node has lost the cluster |
      responses:
        "200":
          description: OK
          content: {text/event-stream: {schema: {type: string}}}
        default: {$ref: '#/components/responses/Error'}
  /cluster:
    get:
      operationId: getCluster
      summary: Get the cluster
      parameters: [{$ref: '#/components/parameters/ifMatch'}]
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/Cluster'}}}
        default: {$ref: '#/components/responses/Error'}
  /cluster/properties:
    get:
      operationId: getClusterProperties
      summary: List the properties with their definitions
      parameters: [{$ref: '#/components/parameters/ifMatch'}]
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Property'}}}}
        default: {$ref: '#/components/responses/Error'}
    patch:
      operationId: setClusterProperties
      summary: 'Change properties, all or none'
      parameters: [{$ref: '#/components/parameters/ifMatch'}, {$ref: '#/components/parameters/rehearse'}]
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/PropertyChange'}}}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "202": {$ref: '#/components/responses/Pending'}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
  /cluster/maintenance:
    put:
      operationId: setClusterMaintenance
      summary: Turn maintenance mode on or off
      parameters: [{$ref: '#/components/parameters/ifMatch'}]
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/Maintenance'}}}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "202": {$ref: '#/components/responses/Pending'}
        default: {$ref: '#/components/responses/Error'}
  /cluster/timing:
    get:
      operationId: getTiming
      summary: 'Get the lease, and the timing profiles with their effect'
      description: |
        To select a profile, set its properties as common properties of the cluster.
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Timing'}}}
        default: {$ref: '#/components/responses/Error'}
  /quorum:
    get:
      operationId: getQuorum
      summary: 'Get the voters, and whose loss the cluster survives'
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Quorum'}}}
        default: {$ref: '#/components/responses/Error'}
  /groups:
    get:
      operationId: listGroups
      summary: List the groups
      parameters:
        - {name: owner, in: query, schema: {type: string}, description: Only those with this owner}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Group'}}}}
        default: {$ref: '#/components/responses/Error'}
    post:
      operationId: createGroup
      summary: 'Create a group, or a role with all its resources'
      description: |
        Everything is created in one transaction. The group stays if it then fails to come online.
      parameters: [{$ref: '#/components/parameters/rehearse'}, {$ref: '#/components/parameters/wait'}]
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/NewGroup'}}}
      responses:
        "201":
          description: Created
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/Group'}}}
        "204": {$ref: '#/components/responses/Unread'}
        default: {$ref: '#/components/responses/Error'}
  /groups/{id}:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: getGroup
      summary: Get one group
      parameters: [{$ref: '#/components/parameters/ifMatch'}]
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/Group'}}}
        default: {$ref: '#/components/responses/Error'}
    patch:
      operationId: updateGroup
      summary: Rename a group or set its preferred owners
      description: |
        It applies all fields or none.
      parameters: [{$ref: '#/components/parameters/ifMatch'}, {$ref: '#/components/parameters/rehearse'}]
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/GroupChange'}}}
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/Group'}}}
        "204": {$ref: '#/components/responses/Unread'}
        default: {$ref: '#/components/responses/Error'}
    delete:
      operationId: deleteGroup
      summary: Delete a group
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
        - {name: force, in: query, schema: {type: boolean}, description: Also stop and delete its resources}
      responses:
        "204": {description: Done}
        default: {$ref: '#/components/responses/Error'}
  /groups/{id}/properties:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: getGroupProperties
      summary: List the properties with their definitions
      parameters: [{$ref: '#/components/parameters/ifMatch'}]
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Property'}}}}
        default: {$ref: '#/components/responses/Error'}
    patch:
      operationId: setGroupProperties
      summary: 'Change properties, all or none'
      parameters: [{$ref: '#/components/parameters/ifMatch'}, {$ref: '#/components/parameters/rehearse'}]
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/PropertyChange'}}}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "202": {$ref: '#/components/responses/Pending'}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
  /groups/{id}/online:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: onlineGroup
      summary: Bring a group online
      parameters: [{$ref: '#/components/parameters/ifMatch'}, {$ref: '#/components/parameters/wait'}]
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "202": {$ref: '#/components/responses/Pending'}
        default: {$ref: '#/components/responses/Error'}
  /groups/{id}/offline:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: offlineGroup
      summary: Take a group offline
      parameters: [{$ref: '#/components/parameters/ifMatch'}, {$ref: '#/components/parameters/wait'}]
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/Offline'}}}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "202": {$ref: '#/components/responses/Pending'}
        default: {$ref: '#/components/responses/Error'}
  /groups/{id}/move:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: moveGroup
      summary: Move a group
      parameters: [{$ref: '#/components/parameters/ifMatch'}, {$ref: '#/components/parameters/wait'}]
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/MoveTarget'}}}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "202": {$ref: '#/components/responses/Pending'}
        default: {$ref: '#/components/responses/Error'}
  /groups/{id}/maintenance:
    parameters: [{$ref: '#/components/parameters/id'}]
    put:
      operationId: setGroupMaintenance
      summary: Turn maintenance mode on or off
      parameters: [{$ref: '#/components/parameters/ifMatch'}]
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/Maintenance'}}}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "202": {$ref: '#/components/responses/Pending'}
        default: {$ref: '#/components/responses/Error'}
  /groups/{id}/why:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: explainGroup
      summary: Explain the state and placement of a group
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Explanation'}}}
        default: {$ref: '#/components/responses/Error'}
  /resources:
    get:
      operationId: listResources
      summary: List the resources
      parameters:
        - {name: group, in: query, schema: {type: string}, description: Only those with this group}
        - {name: node, in: query, schema: {type: string}, description: Only those with this node}
        - {name: type, in: query, schema: {type: string}, description: Only those with this type}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Resource'}}}}
        default: {$ref: '#/components/responses/Error'}
    post:
      operationId: createResource
      summary: Create an offline resource in a group
      parameters: [{$ref: '#/components/parameters/rehearse'}]
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/NewResource'}}}
      responses:
        "201":
          description: Created
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/Resource'}}}
        "204": {$ref: '#/components/responses/Unread'}
        default: {$ref: '#/components/responses/Error'}
  /resources/{id}:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: getResource
      summary: Get one resource
      parameters: [{$ref: '#/components/parameters/ifMatch'}]
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/Resource'}}}
        default: {$ref: '#/components/responses/Error'}
    patch:
      operationId: updateResource
      summary: 'Rename a resource, or set its dependencies or possible owners'
      description: |
        It applies all fields or none.
      parameters: [{$ref: '#/components/parameters/ifMatch'}, {$ref: '#/components/parameters/rehearse'}]
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/ResourceChange'}}}
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/Resource'}}}
        "204": {$ref: '#/components/responses/Unread'}
        default: {$ref: '#/components/responses/Error'}
    delete:
      operationId: deleteResource
      summary: Delete an offline resource
      parameters: [{$ref: '#/components/parameters/ifMatch'}, {$ref: '#/components/parameters/rehearse'}]
      responses:
        "204": {description: Done}
        default: {$ref: '#/components/responses/Error'}
  /resources/{id}/properties:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: getResourceProperties
      summary: List the properties with their definitions
      parameters: [{$ref: '#/components/parameters/ifMatch'}]
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Property'}}}}
        default: {$ref: '#/components/responses/Error'}
    patch:
      operationId: setResourceProperties
      summary: 'Change properties, all or none'
      parameters: [{$ref: '#/components/parameters/ifMatch'}, {$ref: '#/components/parameters/rehearse'}]
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/PropertyChange'}}}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "202": {$ref: '#/components/responses/Pending'}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
  /resources/{id}/online:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: onlineResource
      summary: Bring a resource online
      parameters: [{$ref: '#/components/parameters/ifMatch'}, {$ref: '#/components/parameters/wait'}]
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "202": {$ref: '#/components/responses/Pending'}
        default: {$ref: '#/components/responses/Error'}
  /resources/{id}/offline:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: offlineResource
      summary: Take a resource offline
      parameters: [{$ref: '#/components/parameters/ifMatch'}, {$ref: '#/components/parameters/wait'}]
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/Offline'}}}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "202": {$ref: '#/components/responses/Pending'}
        default: {$ref: '#/components/responses/Error'}
  /resources/{id}/restart:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: restartResource
      summary: Restart a resource
      parameters: [{$ref: '#/components/parameters/ifMatch'}, {$ref: '#/components/parameters/wait'}]
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "202": {$ref: '#/components/responses/Pending'}
        default: {$ref: '#/components/responses/Error'}
  /resources/{id}/maintenance:
    parameters: [{$ref: '#/components/parameters/id'}]
    put:
      operationId: setResourceMaintenance
      summary: Turn maintenance mode on or off
      parameters: [{$ref: '#/components/parameters/ifMatch'}]
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/Maintenance'}}}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "202": {$ref: '#/components/responses/Pending'}
        default: {$ref: '#/components/responses/Error'}
  /resources/{id}/why:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: explainResource
      summary: Explain the state of a resource
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Explanation'}}}
        default: {$ref: '#/components/responses/Error'}
  /resources/{id}/output:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: getOutput
      x-access: all
      summary: Read the output of the programs of a resource; needs full access
      parameters:
        - {name: node, in: query, schema: {type: string}, description: 'Default: the owner'}
        - {name: tail, in: query, schema: {type: integer, minimum: 0}, description: Lines before the end; default 200}
        - {name: from, in: query, schema: {type: string}, description: The field next of an earlier page; replaces tail}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Output'}}}
        default: {$ref: '#/components/responses/Error'}
  /clones:
    get:
      operationId: listClones
      summary: List the clones with their instances and primary roles
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Clone'}}}}
        default: {$ref: '#/components/responses/Error'}
  /clones/{id}/online:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: onlineClone
      summary: Start the instances of a clone and the groups of its roles
      responses:
        "202": {$ref: '#/components/responses/Pending'}
        default: {$ref: '#/components/responses/Error'}
  /clones/{id}/offline:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: offlineClone
      summary: Stop the instances of a clone and the groups of its roles
      responses:
        "202": {$ref: '#/components/responses/Pending'}
        default: {$ref: '#/components/responses/Error'}
  /postgresql:
    post:
      operationId: createPostgreSQL
      summary: Create a replicated PostgreSQL database, and start it
      description: |
        Each node is checked first, and a refusal names all that cannot run the database. The clone,
        its secrets, its primary role and the address are created in one transaction. The answer does
        not wait for the start: follow it at `/clones`.
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/NewDatabase'}}}
      responses:
        "201":
          description: Created
          content: {application/json: {schema: {$ref: '#/components/schemas/CreatedDatabase'}}}
        default: {$ref: '#/components/responses/Error'}
  /resource-types:
    get:
      operationId: listResourceTypes
      summary: List the resource types
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/ResourceType'}}}}
        default: {$ref: '#/components/responses/Error'}
  /resource-types/{id}:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: getResourceType
      summary: Get one resource type
      parameters: [{$ref: '#/components/parameters/ifMatch'}]
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/ResourceType'}}}
        default: {$ref: '#/components/responses/Error'}
  /resource-types/{id}/properties:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: getResourceTypeProperties
      summary: List the properties with their definitions
      parameters: [{$ref: '#/components/parameters/ifMatch'}]
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Property'}}}}
        default: {$ref: '#/components/responses/Error'}
    patch:
      operationId: setResourceTypeProperties
      summary: 'Change properties, all or none'
      parameters: [{$ref: '#/components/parameters/ifMatch'}, {$ref: '#/components/parameters/rehearse'}]
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/PropertyChange'}}}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "202": {$ref: '#/components/responses/Pending'}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
  /resource-types/{id}/parameters:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: getParameters
      summary: List the private properties that a new resource of the type has
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Property'}}}}
        default: {$ref: '#/components/responses/Error'}
  /nodes:
    get:
      operationId: listNodes
      summary: List the nodes
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Node'}}}}
        default: {$ref: '#/components/responses/Error'}
  /nodes/{id}:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: getNode
      summary: Get one node
      parameters: [{$ref: '#/components/parameters/ifMatch'}]
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/Node'}}}
        default: {$ref: '#/components/responses/Error'}
  /nodes/{id}/properties:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: getNodeProperties
      summary: List the properties with their definitions
      parameters: [{$ref: '#/components/parameters/ifMatch'}]
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Property'}}}}
        default: {$ref: '#/components/responses/Error'}
    patch:
      operationId: setNodeProperties
      summary: 'Change properties, all or none'
      parameters: [{$ref: '#/components/parameters/ifMatch'}, {$ref: '#/components/parameters/rehearse'}]
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/PropertyChange'}}}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "202": {$ref: '#/components/responses/Pending'}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
  /nodes/{id}/pause:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: pauseNode
      summary: Place no more groups on a node
      parameters: [{$ref: '#/components/parameters/ifMatch'}]
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "202": {$ref: '#/components/responses/Pending'}
        default: {$ref: '#/components/responses/Error'}
  /nodes/{id}/drain:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: drainNode
      summary: Pause a node and move its groups away
      parameters: [{$ref: '#/components/parameters/ifMatch'}, {$ref: '#/components/parameters/wait'}]
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/Drain'}}}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "202": {$ref: '#/components/responses/Pending'}
        default: {$ref: '#/components/responses/Error'}
  /nodes/{id}/resume:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: resumeNode
      summary: Let a node host groups again
      parameters: [{$ref: '#/components/parameters/ifMatch'}]
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/Resume'}}}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "202": {$ref: '#/components/responses/Pending'}
        default: {$ref: '#/components/responses/Error'}
  /networks:
    get:
      operationId: listNetworks
      summary: List the networks
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Network'}}}}
        default: {$ref: '#/components/responses/Error'}
  /networks/{id}:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: getNetwork
      summary: Get one network
      parameters: [{$ref: '#/components/parameters/ifMatch'}]
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/Network'}}}
        default: {$ref: '#/components/responses/Error'}
  /networks/{id}/properties:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: getNetworkProperties
      summary: List the properties with their definitions
      parameters: [{$ref: '#/components/parameters/ifMatch'}]
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Property'}}}}
        default: {$ref: '#/components/responses/Error'}
    patch:
      operationId: setNetworkProperties
      summary: 'Change properties, all or none'
      parameters: [{$ref: '#/components/parameters/ifMatch'}, {$ref: '#/components/parameters/rehearse'}]
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/PropertyChange'}}}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "202": {$ref: '#/components/responses/Pending'}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
  /interfaces:
    get:
      operationId: listInterfaces
      summary: List the network interfaces
      parameters:
        - {name: node, in: query, schema: {type: string}, description: Only those with this node}
        - {name: network, in: query, schema: {type: string}, description: Only those with this network}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Interface'}}}}
        default: {$ref: '#/components/responses/Error'}
  /interfaces/{id}:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: getInterface
      summary: Get one network interface
      parameters: [{$ref: '#/components/parameters/ifMatch'}]
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/Interface'}}}
        default: {$ref: '#/components/responses/Error'}
  /interfaces/{id}/properties:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: getInterfaceProperties
      summary: List the properties with their definitions
      parameters: [{$ref: '#/components/parameters/ifMatch'}]
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Property'}}}}
        default: {$ref: '#/components/responses/Error'}
    patch:
      operationId: setInterfaceProperties
      summary: 'Change properties, all or none'
      parameters: [{$ref: '#/components/parameters/ifMatch'}, {$ref: '#/components/parameters/rehearse'}]
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/PropertyChange'}}}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "202": {$ref: '#/components/responses/Pending'}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
  /history:
    get:
      operationId: getHistory
      summary: 'List the decisions of the cluster with their reasons, newest first'
      parameters:
        - {name: group, in: query, schema: {type: string}, description: 'Only this group, which may be a deleted one'}
        - {name: node, in: query, schema: {type: string}, description: Only the events of this node}
        - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 1024}, description: Default 100}
        - {name: moves, in: query, schema: {type: boolean}, description: 'Only placements, moves and failovers'}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/HistoryEntry'}}}}
        default: {$ref: '#/components/responses/Error'}
  /whatif:
    post:
      operationId: whatIf
      x-access: read
      summary: Predict the effects of an event; needs read access
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/WhatIf'}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Forecast'}}}
        default: {$ref: '#/components/responses/Error'}
  /backup:
    get:
      operationId: getBackupStatus
      summary: Get the time of the last backup
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/BackupStatus'}}}
        default: {$ref: '#/components/responses/Error'}
    post:
      operationId: createBackup
      x-access: backup
      summary: Make a backup archive and download it; needs backup access
      description: |
        Content-Disposition suggests a file name.
      responses:
        "200":
          description: OK
          content: {application/octet-stream: {schema: {type: string, format: binary}}}
        default: {$ref: '#/components/responses/Error'}
  /validation:
    post:
      operationId: validate
      summary: 'Run the checks of clusctl validate, which takes up to 25 s; 409 during another run'
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Validation'}}}
        default: {$ref: '#/components/responses/Error'}
components:
  securitySchemes:
    basic: {type: http, scheme: basic}
    negotiate: {type: http, scheme: negotiate}
    cookie: {type: apiKey, in: cookie, name: __Host-clusd}
  parameters:
    id: {name: id, in: path, required: true, schema: {type: string}, description: An ID or a name}
    ifMatch:
      name: If-Match
      in: header
      schema: {type: string}
      description: |
        A list of entity tags, or `*`. Unless the ETag of the object is a strong tag in the list, the
        answer is 412. PATCH and DELETE check it in the transaction that makes the change. POST and
        PUT check it just before they pass the request to the leader.
    rehearse: {name: dryRun, in: query, schema: {type: boolean}, description: 'Check the change, but do not make it. The answer is 204, or the refusal.'}
    wait:
      name: wait
      in: query
      schema: {type: integer, minimum: 1, maximum: 600}
      description: |
        Wait up to this many seconds for the outcome. The answer is then never 202. An error with
        the field wait means that the request was accepted, but is not known to have reached its goal.
  headers:
    ETag:
      required: true
      schema: {type: string}
      description: The version of the object's stored settings. It does not cover the state.
  responses:
    Done:
      description: Done
      content: {application/json: {schema: {$ref: '#/components/schemas/Outcome'}}}
    Valid:
      description: The dry run has found no objection
    Unread:
      description: The change is stored, but the object could not be read back; or a dry run has found no objection
    Pending:
      description: Accepted and still in progress
      content: {application/json: {schema: {$ref: '#/components/schemas/Outcome'}}}
    Error:
      description: |
        400 invalid input, 401 no logon, 403 no access, 404 no such object, 409 refused in the
        present state, 412 If-Match does not hold, 413 too large, 415 not JSON, 429 over a quota,
        503 the node has no quorum, 504 interrupted, so that a change may or may not have been made
      content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}
  schemas:
    Error:
      type: object
      required: [message, code, name, explanation]
      properties:
        message: {type: string, description: 'What failed and why, for people'}
        code: {type: integer, description: The Win32 code}
        name: {type: string, description: Such as ERROR_GROUP_NOT_FOUND}
        explanation: {type: string, description: 'What the error means, and what to do'}
        noQuorum: {type: boolean, description: 'With 503, and only for a client with read access: the node is in no majority'}
        unreachable: {type: array, items: {type: string}, description: 'With noQuorum, the nodes to which it has no connection'}
        wait: {type: string, enum: [failed, timeout, interrupted], description: How the wait for an accepted request has ended}
        state: {type: string, description: 'With wait, the last state of the object'}
        node: {type: string, description: 'With wait, the node of the object'}
        next:
          type: object
          description: The operation to do next, if there is one. Ignore an action that you do not know.
          required: [action]
          properties:
            action:
              type: string
              description: >-
                online, offline, move, why, unlock, delete-all, dependencies, owners, properties,
                resume, cancel-drain, start, grant, witness or timing
            class: {type: string, description: 'The class of its object, such as group, resource, node or cluster'}
            name: {type: string, description: 'The name of its object; for grant, the SID of the account'}
    Outcome:
      type: object
      required: [status]
      properties:
        status: {type: string, enum: [done, pending, stored], description: Stored properties take effect when the resource next comes online}
        state: {type: string, description: 'After a wait, the state of the object'}
        node: {type: string, description: 'After a wait, the node of the object'}
        warning: {type: string, description: 'The groups that a drain stops, or the given properties with no or an unexpected effect'}
    Login:
      type: object
      required: [user, password]
      properties:
        user: {type: string, description: 'NAME, DOMAIN\NAME or NAME@DOMAIN'}
        password: {type: string}
    Session:
      type: object
      required: [user, access, mayChange, mayBackup, cluster, node]
      properties:
        user: {type: string}
        domain: {type: string}
        access: {type: string, enum: [read, backup, all]}
        mayChange: {type: boolean}
        mayBackup: {type: boolean}
        cluster: {type: string}
        node: {type: string, description: The node that answered}
        expires: {type: string, format: date-time, description: Of a cookie session}
    Overview:
      type: object
      required: [cluster, node, well, problems, notes, survivesAny, nextFailure, survives]
      properties:
        cluster: {type: string}
        node: {type: string, description: The node that answered}
        program: {type: string, description: Its version of clusd}
        well: {type: boolean, description: There are no problems}
        problems: {type: array, items: {$ref: '#/components/schemas/Problem'}}
        notes: {type: array, items: {type: string}, description: Harmless unless something else fails}
        survivesAny: {type: boolean, description: 'Quorum, every group and every primary are known to outlast the loss of any one node'}
        nextFailure: {type: string, description: 'Which loss the cluster survives next, as a phrase such as "survives the loss of any one node"'}
        survives: {type: array, items: {$ref: '#/components/schemas/Survival'}, description: For each running node}
    Problem:
      type: object
      required: [kind, severity, text]
      properties:
        kind: {type: string, description: 'A stable name, such as node-down; docs/reference/health.md lists them'}
        severity: {type: string, enum: [warning, critical]}
        text: {type: string, description: What is wrong}
        advice: {type: string, description: 'What to do, with the action as a command of clusctl'}
        byHand: {type: string, description: The part of the advice that comes before the action}
        class: {type: string, enum: [cluster, node, group, resource, network, interface, clone, witness]}
        id: {type: string}
        name: {type: string}
        action: {type: string, enum: [online, resume, end-maintenance, clear-quarantine], description: The request on that object that follows the advice}
        explains: {type: array, items: {$ref: '#/components/schemas/Consequence'}, description: At most 100}
        output: {type: array, items: {type: string}, description: The last output of a failed resource}
    Consequence:
      description: A finding that is no problem of its own, because another problem causes it
      type: object
      required: [kind, object]
      properties:
        kind: {type: string}
        object:
          type: object
          required: [class, name]
          properties:
            class: {type: string}
            id: {type: string}
            name: {type: string}
    Survival:
      type: object
      required: [node, ok, known]
      properties:
        node: {type: string}
        ok: {type: boolean, description: The cluster keeps quorum if this node fails next}
        known: {type: boolean, description: The following lists are complete}
        unknown: {type: string, description: Why they are not}
        groups: {type: array, items: {type: string}, description: The groups that would stay down}
        primaries: {type: array, items: {type: string}, description: The clones that would stay without a primary}
        reasons: {type: array, items: {$ref: '#/components/schemas/Casualty'}}
    Casualty:
      type: object
      required: [group, cause, why]
      properties:
        group: {type: string}
        primary: {type: string, description: The clone whose primary role the group holds}
        cause: {type: string, description: 'A stable name, such as owners or replica'}
        why: {type: string, description: 'Completes "it would stay down, because"'}
        chosen: {type: boolean, description: It follows from an administrator's setting or action}
    State:
      type: object
      required: [cluster, groups, resources, resourceTypes, nodes, networks, interfaces]
      properties:
        cluster: {$ref: '#/components/schemas/Cluster'}
        groups: {type: array, items: {$ref: '#/components/schemas/Group'}}
        resources: {type: array, items: {$ref: '#/components/schemas/Resource'}}
        resourceTypes: {type: array, items: {$ref: '#/components/schemas/ResourceType'}}
        nodes: {type: array, items: {$ref: '#/components/schemas/Node'}}
        networks: {type: array, items: {$ref: '#/components/schemas/Network'}}
        interfaces: {type: array, items: {$ref: '#/components/schemas/Interface'}}
    Change:
      description: 'The new and changed objects, each in full'
      type: object
      properties:
        cluster: {$ref: '#/components/schemas/Cluster'}
        groups: {type: array, items: {$ref: '#/components/schemas/Group'}}
        resources: {type: array, items: {$ref: '#/components/schemas/Resource'}}
        resourceTypes: {type: array, items: {$ref: '#/components/schemas/ResourceType'}}
        nodes: {type: array, items: {$ref: '#/components/schemas/Node'}}
        networks: {type: array, items: {$ref: '#/components/schemas/Network'}}
        interfaces: {type: array, items: {$ref: '#/components/schemas/Interface'}}
        deleted: {$ref: '#/components/schemas/Deleted'}
    Deleted:
      description: The IDs of deleted objects
      type: object
      properties:
        groups: {type: array, items: {type: string}}
        resources: {type: array, items: {type: string}}
        resourceTypes: {type: array, items: {type: string}}
        nodes: {type: array, items: {type: string}}
        networks: {type: array, items: {type: string}}
        interfaces: {type: array, items: {type: string}}
    Cluster:
      type: object
      required: [name, description, node, maintenance]
      properties:
        name: {type: string}
        description: {type: string}
        node: {type: string, description: The node that answered}
        maintenance: {type: boolean}
    Timing:
      type: object
      required: [profiles]
      properties:
        current: {$ref: '#/components/schemas/TimingChoice'}
        profiles: {type: array, items: {$ref: '#/components/schemas/TimingChoice'}, description: The fastest first}
      description: The field current is absent if a client has written invalid values to the registry
    TimingChoice:
      type: object
      required: [profile, crossSubnet, leaseSeconds, silenceSeconds, takeoverSeconds, properties]
      properties:
        profile: {type: string, description: 'fast, standard, tolerant or custom'}
        crossSubnet: {type: boolean, description: 'The cross-subnet pair sets the lease, because two nodes share no network'}
        leaseSeconds: {type: number}
        silenceSeconds: {type: number, description: How long a node may be silent}
        takeoverSeconds: {type: number, description: The time within which a dead node is replaced}
        properties: {type: object, additionalProperties: {type: integer}, description: The four heartbeat properties}
    Group:
      type: object
      required: [id, name, description, state, owner, core, priority, wanted, maintenance, preferredOwners, resources, revision]
      properties:
        id: {type: string}
        name: {type: string}
        description: {type: string}
        state: {type: string, description: 'Online, Offline, Failed, PartialOnline, Pending or Unknown'}
        owner: {type: string, description: The name of its node}
        core: {type: boolean, description: It belongs to the cluster itself and cannot be deleted}
        priority: {type: integer, description: '3000 high, 2000 medium, 1000 low, 0 no automatic start'}
        wanted: {type: boolean, description: It should be online}
        maintenance: {type: boolean, description: The mode was turned on for this group}
        preferredOwners: {type: array, items: {type: string}, description: Node names}
        needsClones: {type: array, items: {type: string}, description: The clones whose instance must be online on its node}
        needsAttributes: {type: array, items: {type: string}, description: The conditions that its node must meet}
        prefersAttributes: {type: array, items: {type: string}, description: The conditions that its node should meet}
        follows: {type: array, items: {type: string}, description: The names of the groups and roles that must be online on its node}
        resources: {type: array, items: {type: string}, description: Resource IDs}
        revision: {type: integer, description: Grows when a stored property changes}
    Resource:
      type: object
      required: [id, name, description, type, group, groupId, state, wanted, maintenance, dependencies, possibleOwners, revision]
      properties:
        id: {type: string}
        name: {type: string}
        description: {type: string}
        type: {type: string}
        group: {type: string, description: The name of its group}
        groupId: {type: string}
        state: {type: string, description: 'Online, Offline, Failed, OnlinePending, OfflinePending, Initializing or Unknown'}
        wanted: {type: boolean, description: It should be online}
        status: {type: string, description: What the resource says about itself}
        clone: {type: string, description: 'The clone of which it is an instance. An instance and its group cannot be moved or deleted.'}
        maintenance: {type: boolean, description: The mode was turned on for this resource}
        dependencies: {type: array, items: {type: array, items: {type: string}}, description: Resource IDs; it needs one resource of each inner list}
        possibleOwners: {type: array, items: {type: string}, description: Node names}
        revision: {type: integer, description: Grows when a stored property changes}
    Clone:
      type: object
      required: [name, type, promotable, promotedMax, notify, nodes, wanted, state, promoted, instances, roles]
      properties:
        name: {type: string}
        type: {type: string}
        promotable: {type: boolean}
        promotedMax: {type: integer, description: 0 if it is not promotable}
        notify: {type: boolean}
        nodes: {type: array, items: {type: string}, description: The nodes that it is limited to; empty for all}
        needsClones: {type: array, items: {type: string}, description: The clones that each instance needs on its node}
        needsAttributes: {type: array, items: {type: string}, description: The conditions that the node of an instance must meet}
        wanted: {type: boolean, description: It should be online}
        state: {type: string, description: 'Online, Offline, Failed, PartialOnline or Pending'}
        promoted: {type: array, items: {type: string}, description: The nodes of its primaries}
        lastPrimary: {type: string, description: 'The node that was promoted last, if that is known'}
        promoteByScore: {type: boolean, description: An instance that was away may be promoted}
        instances: {type: array, items: {$ref: '#/components/schemas/CloneInstance'}}
        roles: {type: array, items: {$ref: '#/components/schemas/CloneRole'}}
    NewDatabase:
      type: object
      required: [name, address]
      properties:
        name: {type: string}
        address: {type: string, description: 'The address of the primary, as ADDRESS/PREFIX'}
        allow: {type: array, items: {type: string}, description: The networks from which clients may log on. The default is that of the address. An adopted database has none.}
        adopt: {type: string, description: 'The data directory of a stopped server, as NODE:DIRECTORY'}
        nodes: {type: array, items: {type: string}, description: The default is all nodes.}
        port: {type: integer, description: The default is 5432.}
        durability: {type: string, enum: [available, strict]}
        password: {type: string, description: 'Of the role postgres. By default a new database gets a random one, and an adopted one keeps its own.'}
    CreatedDatabase:
      type: object
      required: [name, address, port, command]
      properties:
        name: {type: string}
        address: {type: string}
        port: {type: integer}
        password: {type: string, description: Set if it was generated. It cannot be read later.}
        command: {type: string, description: A shell command that connects to the database}
        unconfirmed:
          type: string
          description: The node of an adopted directory that has belonged to a clone before. The database waits for `/clones/{id}/promote`.
    CloneRole:
      type: object
      required: [node, resource, group, state, wanted]
      properties:
        node: {type: string}
        resource: {type: string, description: The name of the resource}
        group: {type: string, description: The name of its group}
        state: {type: string, description: 'Online, Offline, Failed, OnlinePending or OfflinePending'}
        wanted: {type: boolean, description: It should be online}
        reason: {type: string, description: 'Why it has failed, or does not start'}
        retries: {type: boolean, description: 'It has failed, and restarts soon'}
        unserved: {type: string, description: 'Why it does not serve, although it is online'}
        overdue: {type: boolean, description: It has had its time for that}
    CloneInstance:
      type: object
      required: [node, resource, group, state, wanted, available, promoted]
      properties:
        node: {type: string}
        resource: {type: string, description: The name of the resource}
        group: {type: string, description: The name of its group}
        state: {type: string, description: 'Online, Offline, Failed, OnlinePending or OfflinePending'}
        wanted: {type: boolean, description: It should be online}
        reason: {type: string, description: 'Why it has failed, or does not start'}
        retries: {type: boolean, description: 'It has failed, and restarts soon'}
        unserved: {type: string, description: 'Why it does not serve, although it is online'}
        overdue: {type: boolean, description: It has had its time for that}
        available: {type: boolean, description: 'Its node is up, not paused, and has the type'}
        promoted: {type: boolean}
        behind: {type: boolean, description: 'It may lack data, so it would not follow a lost primary'}
        score: {type: integer, description: 'The promotion score, from -1000000 to 1000000; absent if it has none'}
        attributes: {type: object, additionalProperties: {type: string}, description: The node attributes that contain the name of the clone}
        database: {$ref: '#/components/schemas/DatabaseReport'}
        copy: {$ref: '#/components/schemas/CopyReport'}
    CopyReport:
      type: object
      description: What an online instance of the type Replicated Disk says of its copy
      required: [state, device, connected]
      properties:
        state: {type: string, description: 'primary, current, resyncing, behind, waiting or broken. Only the first two are usable.'}
        detail: {type: string, description: 'The cause of the state, or what the copy waits for'}
        device: {type: string, description: The backing device}
        connected: {type: boolean, description: It is connected to the other copy}
        connecting: {type: boolean, description: 'It waits only for its connection to the other copy, which runs'}
        percent: {type: integer, description: How much of a resync is done}
        remainingBytes: {type: integer, description: What a resync has yet to copy}
        size: {type: integer, description: The bytes of data on the attached device}
        incomplete: {type: boolean, description: 'It has no data of any one moment, so it cannot be promoted'}
        unfilled: {type: boolean, description: It waits for a resync of most of its data}
        unclaimed: {type: boolean, description: 'The device looks blank, and nothing proves that it was given to clusd'}
        laterDevices: {type: array, items: {type: string}, description: 'The value of `Devices` with which it has last run, if a restore has brought back another'}
        stampedDevices: {type: array, items: {type: string}, description: 'The value of `Devices` in its stamp, while the cluster has no record of it'}
        readError: {type: string, description: The place at which the device cannot be read}
        apart: {type: string, description: 'Why a current copy does not connect at present: growth, reading, interrupted or stalled'}
        growth: {type: string, description: 'The step of a growth: device, mount or file-system'}
        growthError: {type: string, description: Why that step has failed}
        comparison: {type: string, description: 'The step of a comparison: waiting, reading, ready or comparing'}
        compared: {type: integer, description: The number of the last comparison that has ended}
        comparedAt: {type: string, format: date-time, description: The end of that comparison}
        differingBytes: {type: integer, description: The size of the blocks in which two current copies are known to differ}
    DatabaseReport:
      type: object
      description: What an online instance of the type PostgreSQL says of itself
      required: [state]
      properties:
        state: {type: string, description: 'primary, streaming, catching up, waiting, starting, empty, copying, rewinding or broken'}
        obstructed: {type: boolean, description: The standby has failed to reach or follow the primary}
        detail: {type: string, description: 'The cause of the state, or the progress of a copy'}
        synchronous: {type: boolean, description: It is a standby that can take over}
        alone: {type: boolean, description: It is a primary without a synchronous standby}
        strict: {type: boolean, description: Commits wait while the primary is alone}
        lagBytes: {type: integer, description: The WAL that a streaming standby has not replayed; up to 5 s old}
        pendingRestart: {type: boolean, description: A changed setting waits for a restart}
        kept: {type: string, description: A directory with data that may exist nowhere else}
        run: {type: string, description: Differs for each start of the server}
        findings:
          type: array
          description: Troubles that do not change the state
          items:
            type: object
            required: [kind, detail]
            properties:
              kind: {type: string, description: As for a problem of the cluster}
              detail: {type: string}
              advice: {type: string}
    ResourceType:
      type: object
      required: [id, name, displayName, description, available]
      properties:
        id: {type: string}
        name: {type: string}
        displayName: {type: string}
        description: {type: string}
        available: {type: boolean, description: A node can run resources of this type}
        nodes: {type: array, items: {type: string}, description: The nodes that can}
    Node:
      type: object
      required: [id, name, description, state, drain, quarantined]
      properties:
        id: {type: string}
        name: {type: string}
        description: {type: string}
        state: {type: string, description: 'Up, Down, Paused or Joining'}
        drain: {type: string, description: 'NotInitiated, InProgress, Completed or Failed'}
        quarantined: {type: boolean}
        downSince: {type: string, format: date-time, description: 'When it went down, if that is known'}
        downReason: {type: string, description: 'Why it is down, if that is known'}
        attributes: {type: object, additionalProperties: {type: string}, description: Its lasting attributes}
        rebootAttributes: {type: object, additionalProperties: {type: string}, description: Those that last until it goes down; they hide lasting ones}
    Network:
      type: object
      required: [id, name, description, state, role, subnets, metric]
      properties:
        id: {type: string}
        name: {type: string}
        description: {type: string}
        state: {type: string, description: 'Up, Down, Partitioned or Unavailable'}
        role: {type: string, description: 'None, Cluster, Client or ClusterAndClient'}
        subnets: {type: array, items: {type: string}, description: Such as 192.0.2.0/24}
        metric: {type: integer}
    Interface:
      type: object
      required: [id, name, state, node, network, adapter, address]
      properties:
        id: {type: string}
        name: {type: string}
        state: {type: string, description: 'Up, Failed, Unreachable or Unavailable'}
        node: {type: string}
        network: {type: string}
        adapter: {type: string}
        address: {type: string}
    Quorum:
      type: object
      required: [voters, votes, needed, nextFailure, survives]
      properties:
        voters: {type: array, items: {$ref: '#/components/schemas/Voter'}}
        votes: {type: integer, description: The votes that count now}
        needed: {type: integer, description: The votes that make a majority}
        nextFailure: {type: string}
        survives: {type: array, items: {$ref: '#/components/schemas/Survival'}}
    Voter:
      type: object
      required: [name, kind, up, vote]
      properties:
        name: {type: string}
        kind: {type: string, description: node or witness}
        up: {type: boolean}
        vote: {type: boolean, description: Its vote counts now}
        store: {type: string, description: 'The share, disk or blob of a witness on storage'}
        problem: {type: string, description: 'Which node cannot use that store, and why'}
    Value:
      description: |
        A property value. The type number is an integer. The type bignumber is a decimal string,
        because it has 64 bits. The type binary is a hex string, time is RFC 3339, and strings is a list.
      oneOf:
        - {type: integer}
        - {type: string}
        - {type: array, items: {type: string}}
    Values:
      description: |
        Property values by name. A number may also be a string that clusctl set accepts, such as
        high, default or a time like 90s. NAME:TYPE adds a private property that no schema has.
      type: object
      additionalProperties: {$ref: '#/components/schemas/Value'}
    Property:
      type: object
      required: [name, private, type, readOnly]
      properties:
        name: {type: string}
        private: {type: boolean, description: 'It belongs to the resource type, or is in no schema'}
        type: {type: string, enum: [number, bignumber, string, strings, binary, time]}
        readOnly: {type: boolean}
        required: {type: boolean, description: The resource cannot come online without it}
        concealed: {type: string, enum: [secret, lost, hidden, closed], description: Why the value of a resource's property is not the real one}
        value: {$ref: '#/components/schemas/Value'}
        default: {$ref: '#/components/schemas/Value'}
        min: {type: integer, description: Of the type number}
        max: {type: integer}
        unit: {type: string, description: Such as ms}
        choices: {type: array, items: {$ref: '#/components/schemas/Choice'}, description: Values that have a name; others in the range may be valid too}
        help: {type: string}
        warning: {type: string, description: Present if setting the property has no effect}
    Choice:
      type: object
      required: [value, name]
      properties:
        value: {type: integer}
        name: {type: string}
    PropertyChange:
      description: Give common properties, private ones or both
      type: object
      properties:
        common: {$ref: '#/components/schemas/Values'}
        private: {$ref: '#/components/schemas/Values'}
    Maintenance:
      type: object
      required: [enabled]
      properties:
        enabled: {type: boolean}
    Target:
      type: object
      properties:
        node: {type: string, description: 'Default: the cluster chooses'}
    MoveTarget:
      type: object
      properties:
        node: {type: string, description: 'Default: the cluster chooses'}
        queue: {type: boolean, description: 'If the move is not possible now, queue it until it is'}
        ignoreAffinity: {type: boolean, description: 'Move this group alone, even if that violates an affinity rule'}
        force: {type: boolean, description: 'Move even if a resource is locked, or a database would lose a failover slot'}
        returnOnError: {type: boolean, description: 'Move the group back at once if it fails on the new node, as a drill does'}
    Resume:
      type: object
      properties:
        failback: {type: string, enum: [never, immediate, policy], description: Whether drained groups return; default never}
    NewGroup:
      type: object
      required: [name]
      properties:
        name: {type: string}
        common: {$ref: '#/components/schemas/Values'}
        private: {$ref: '#/components/schemas/Values'}
        preferredOwners: {type: array, items: {type: string}}
        resources: {type: array, items: {$ref: '#/components/schemas/NewResource'}}
        online: {type: boolean, description: Bring the group online}
    NewResource:
      type: object
      required: [name, type]
      properties:
        name: {type: string}
        type: {type: string}
        group: {type: string, description: 'Required, except in a NewGroup'}
        common: {$ref: '#/components/schemas/Values'}
        private: {$ref: '#/components/schemas/Values'}
        dependencies: {type: array, items: {type: array, items: {type: string}}, description: Names or IDs of resources of the same group}
    GroupChange:
      type: object
      properties:
        name: {type: string}
        preferredOwners: {type: array, items: {type: string}}
    ResourceChange:
      type: object
      properties:
        name: {type: string}
        dependencies: {type: array, items: {type: array, items: {type: string}}}
        possibleOwners: {type: array, items: {type: string}}
    Explanation:
      type: object
      required: [group, stateName, ownerName, members, decisions]
      properties:
        group: {type: string}
        stateName: {type: string}
        ownerName: {type: string}
        since: {type: string, format: date-time}
        waits: {type: string, description: Why the group has not started}
        maintenance: {type: string, enum: [group, cluster]}
        members: {type: array, items: {$ref: '#/components/schemas/Member'}}
        decisions: {type: array, items: {$ref: '#/components/schemas/Decision'}, description: Newest first}
        brokenRules: {type: array, items: {type: string}, description: The affinity rules that the group violates}
        noFailoverLeft: {type: boolean, description: 'The group runs, and has used up its FailoverThreshold'}
        cutoff: {type: string, description: Set while its node fails a connectivity check that it needs}
    Member:
      type: object
      required: [name, id]
      properties:
        name: {type: string}
        id: {type: string}
        state: {type: string}
        since: {type: string, format: date-time}
        cannotStop: {type: string}
        maintenance: {type: string, enum: [resource, group, cluster]}
        lastFailure: {$ref: '#/components/schemas/Failure'}
        stop:
          type: object
          required: [workOutside, reason, takeoverWaitMilliseconds]
          properties:
            workOutside: {type: boolean, description: 'Its work outlives its processes, so its stop must succeed'}
            reason: {type: string}
            takeoverWaitMilliseconds: {type: integer, description: After the lease of a lost node}
    Failure:
      type: object
      required: [cause]
      properties:
        cause: {type: string}
        time: {type: string, format: date-time}
        node: {type: string}
        output: {type: array, items: {type: string}}
        retryWithinSeconds: {type: number}
        recovery: {type: string, description: Why there is no immediate restart or failover}
        limit: {type: string, description: The property whose threshold is used up}
    Decision:
      type: object
      required: [what, cause, rule]
      properties:
        time: {type: string, format: date-time}
        resource: {type: string}
        what: {type: string}
        cause: {type: string}
        rule: {type: string}
        considered: {type: string}
    HistoryEntry:
      type: object
      required: [time, kind, what, cause, rule]
      properties:
        time: {type: string, format: date-time}
        kind: {type: string, description: The kind of action}
        what: {type: string, description: One line for people}
        group: {type: string}
        groupId: {type: string}
        resource: {type: string}
        node: {type: string}
        event:
          type: string
          description: >-
            What happened to the node: joined, up, lost, stopping, stopped, paused, resumed, drain-started, drained, drain-failed,
            drain-cancelled, quarantined, quarantine-ended, evicting or evicted
        account: {type: string, description: The account that caused the event of a node}
        move: {$ref: '#/components/schemas/Move'}
        cause: {type: string}
        rule: {type: string}
        considered: {type: string}
        output: {type: array, items: {type: string}, description: The last output of a failed resource}
    Move:
      type: object
      required: [to, kind]
      properties:
        from: {type: string, description: Absent for a first placement}
        to: {type: string}
        kind: {type: string, description: 'Why it moved, in one word'}
    Output:
      type: object
      required: [node, lines, next, more]
      properties:
        node: {type: string}
        lines: {type: array, items: {$ref: '#/components/schemas/Line'}}
        next: {type: string, description: 'The position after these lines, for the parameter from'}
        more: {type: boolean, description: More lines follow already}
        problem: {type: string, description: Why the node cannot store output at present}
    Line:
      type: object
      required: [time, source, text]
      properties:
        time: {type: string, format: date-time}
        source: {type: string}
        text: {type: string}
    WhatIf:
      type: object
      required: [event]
      properties:
        event: {type: string, enum: [node-down, witness-down, drain, evict, move, group-offline, resource-offline, resource-fail, set, attribute]}
        node: {type: string, description: 'The node of the event, or the target of a move'}
        group: {type: string}
        resource: {type: string}
        type: {type: string, description: A resource type}
        common: {$ref: '#/components/schemas/Values'}
        attributes: {type: object, additionalProperties: {type: string}, description: 'For the event attribute; an empty value stands for none'}
      description: The event set changes the common properties of one node, group, resource or type, or else of the cluster
    Forecast:
      type: object
      required: [groups, keepsQuorum]
      properties:
        groups: {type: array, items: {$ref: '#/components/schemas/Effect'}, description: The groups that would move or change state}
        keepsQuorum: {type: boolean}
        unprotected: {type: array, items: {$ref: '#/components/schemas/Unprotected'}}
        warnings: {type: array, items: {type: string}, description: 'Sentences, such as those about unprotected'}
        copies: {type: array, items: {type: string}, description: Those of the warnings that name the running copies of a service which a start would stop}
        refused: {$ref: '#/components/schemas/Error'}
    Effect:
      type: object
      required: [id, group, from, to, state, outage]
      properties:
        id: {type: string}
        group: {type: string}
        from: {type: string}
        to: {type: string}
        state: {type: string}
        why: {type: string, description: 'Why it would move, and why it would not be online'}
        notOnline: {type: string, description: Why it would not be online}
        outage: {type: boolean, description: 'The event keeps it from being online. False for an instance on the lost node, and for a group that has failed.'}
    BackupStatus:
      type: object
      properties:
        last: {type: string, format: date-time, description: Absent if no backup is known}
        ageSeconds: {type: number}
    Validation:
      description: The report of clusctl validate -o json
      type: object
      required: [cluster, node, time, seconds, status, checks]
      properties:
        cluster: {type: string}
        node: {type: string, description: The node that ran the validation}
        time: {type: string, format: date-time}
        seconds: {type: number}
        status: {$ref: '#/components/schemas/ValidationStatus'}
        checks: {type: array, items: {$ref: '#/components/schemas/ValidationCheck'}}
    ValidationStatus:
      type: string
      enum: [skipped, pass, warning, error]
    ValidationCheck:
      type: object
      required: [id, title, status, summary, findings]
      properties:
        id: {type: string, description: Such as network}
        title: {type: string}
        status: {$ref: '#/components/schemas/ValidationStatus'}
        summary: {type: string}
        findings: {type: array, items: {$ref: '#/components/schemas/ValidationFinding'}, description: The worst first}
    ValidationFinding:
      description: A problem or, with the status pass, a measurement
      type: object
      required: [status, message]
      properties:
        status: {$ref: '#/components/schemas/ValidationStatus'}
        node: {type: string, description: Absent unless it concerns one node}
        message: {type: string}
        advice: {type: string, description: What to do about a warning or an error}
