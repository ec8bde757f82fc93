paths:
  /cluster/timing:
    get:
      parameters: [{$ref: '#/components/parameters/ifMatch'}]
      responses:
        "200":
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
    put:
      operationId: setTiming
      summary: Select a timing profile
      parameters: [{$ref: '#/components/parameters/ifMatch'}, {$ref: '#/components/parameters/rehearse'}]
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/TimingChange'}}}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
  /cluster/name:
    put:
      operationId: renameCluster
      summary: Rename the cluster
      description: The resource Cluster Name must be offline.
      parameters: [{$ref: '#/components/parameters/ifMatch'}, {$ref: '#/components/parameters/rehearse'}]
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/ClusterName'}}}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
  /cluster/shutdown:
    post:
      operationId: shutDownCluster
      summary: 'Take all groups offline, and stop the cluster service on all nodes'
      description: |
        Send it to a node, because the cluster's address goes offline before the answer. The API
        stops with the nodes, so it cannot start them again.
      parameters: [{$ref: '#/components/parameters/ifMatch'}, {$ref: '#/components/parameters/forecastOnly'}]
      responses:
        "200": {$ref: '#/components/responses/Foreseen'}
        "202": {$ref: '#/components/responses/Pending'}
        default: {$ref: '#/components/responses/Error'}
  /quorum/witness:
    get:
      operationId: getWitness
      summary: 'Get the witness, without its password or key'
      parameters: [{$ref: '#/components/parameters/ifMatch'}]
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Witness'}}}
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
        default: {$ref: '#/components/responses/Error'}
    put:
      operationId: setWitness
      summary: 'Make a share, a disk or a blob the witness'
      description: |
        Every node that is up tests the store first. For the present store, only the credentials and
        the timing change. A machine becomes the witness with a join token instead.
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {name: dryRun, in: query, schema: {type: boolean}, description: Only test the store}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/NewWitness'}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/WitnessResult'}}}
        default: {$ref: '#/components/responses/Error'}
    delete:
      operationId: removeWitness
      summary: 'Remove the witness, if there is one'
      description: A machine is evicted. The resource and the credentials of a store are deleted.
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/forecastOnly'}
        - {name: keepResource, in: query, schema: {type: boolean}, description: Keep the resource of a store}
      responses:
        "200": {$ref: '#/components/responses/Foreseen'}
        "202":
          description: 'Removed, but it still has a vote: keep it available while GET /quorum lists it'
          content: {application/json: {schema: {$ref: '#/components/schemas/Outcome'}}}
        "204": {description: The cluster has no witness}
        default: {$ref: '#/components/responses/Error'}
  /join-tokens:
    post:
      operationId: createJoinToken
      summary: Create a token that lets one machine join
      description: |
        The machine that uses the token receives the database and the keys of the cluster. The token
        is shown only once.
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/NewJoinToken'}}}
      responses:
        "201":
          description: Created
          content: {application/json: {schema: {$ref: '#/components/schemas/JoinToken'}}}
        default: {$ref: '#/components/responses/Error'}
    delete:
      operationId: revokeJoinTokens
      summary: Revoke all join tokens
      responses:
        "204": {description: Revoked}
        default: {$ref: '#/components/responses/Error'}
  /nodes/{id}/vote:
    parameters: [{$ref: '#/components/parameters/id'}]
    put:
      operationId: setVote
      summary: 'Give a node a vote, or take it away'
      parameters: [{$ref: '#/components/parameters/ifMatch'}, {$ref: '#/components/parameters/forecastOnly'}]
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/VoteChange'}}}
      responses:
        "200": {$ref: '#/components/responses/Foreseen'}
        "204": {description: 'The setting is stored, and the votes have followed unless the header Clusd-Warning says otherwise'}
        default: {$ref: '#/components/responses/Error'}
  /nodes/{id}/evict:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: evictNode
      summary: 'Move the groups off a node, and remove it from the cluster'
      description: It goes on if the client disconnects. While groups move, cancelDrain stops it.
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/forecastOnly'}
        - {name: force, in: query, schema: {type: boolean}, description: Even if that removes the only current copy of a clone's data}
      responses:
        "200": {$ref: '#/components/responses/Foreseen'}
        "202":
          description: 'Evicted, but it may still have a vote: keep the machine running while GET /quorum on another node lists it'
          content: {application/json: {schema: {$ref: '#/components/schemas/Outcome'}}}
        "204": {description: 'Evicted, and the cluster does not need the machine'}
        default: {$ref: '#/components/responses/Error'}
  /nodes/{id}/fence:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: getFencing
      summary: Get the state of the latest fencing of a node
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Fencing'}}}
        default: {$ref: '#/components/responses/Error'}
    post:
      operationId: fenceNode
      summary: Switch a node off and on with its fencing device
      description: After a lost answer, read the state. A second request would cut the power again.
      parameters: [{$ref: '#/components/parameters/ifMatch'}, {$ref: '#/components/parameters/wait'}, {$ref: '#/components/parameters/rehearse'}]
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "202": {$ref: '#/components/responses/Pending'}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
  /nodes/{id}/cancel-drain:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: cancelDrain
      summary: 'Stop a drain: the remaining groups stay, and the node stays paused'
      parameters: [{$ref: '#/components/parameters/ifMatch'}]
      responses:
        "200": {$ref: '#/components/responses/Done'}
        default: {$ref: '#/components/responses/Error'}
  /nodes/{id}/clear-quarantine:
    parameters: [{$ref: '#/components/parameters/id'}]
    post:
      operationId: clearQuarantine
      summary: Let a node that failed too often host groups again
      parameters: [{$ref: '#/components/parameters/ifMatch'}]
      responses:
        "200": {$ref: '#/components/responses/Done'}
        default: {$ref: '#/components/responses/Error'}
components:
  parameters:
    forecastOnly:
      name: dryRun
      in: query
      schema: {type: boolean}
      description: 'Change nothing, and answer with the forecast or with the refusal'
  responses:
    Foreseen:
      description: The answer of a dry run
      content: {application/json: {schema: {$ref: '#/components/schemas/MembershipForecast'}}}
  schemas:
    Voter:
      properties:
        assigned: {type: boolean, description: It may have a vote (NodeWeight)}
    TimingChange:
      type: object
      required: [profile]
      properties:
        profile: {type: string, enum: [fast, standard, tolerant]}
    ClusterName:
      type: object
      required: [name]
      properties:
        name: {type: string}
    VoteChange:
      type: object
      required: [enabled]
      properties:
        enabled: {type: boolean}
    MembershipForecast:
      type: object
      required: [groups, keepsQuorum]
      properties:
        groups: {type: array, items: {$ref: '#/components/schemas/Effect'}, description: The groups that would move or change state}
        keepsQuorum: {type: boolean}
        unprotected: {type: array, items: {$ref: '#/components/schemas/Unprotected'}}
        warnings: {type: array, items: {type: string}, description: 'Sentences, such as those about unprotected'}
        quorum: {$ref: '#/components/schemas/QuorumForecast'}
    QuorumForecast:
      description: 'The votes after the change. Of an even number of nodes, another one may be left without a vote.'
      type: object
      required: [voters, votes, needed, nextFailure]
      properties:
        voters: {type: array, items: {$ref: '#/components/schemas/Voter'}}
        votes: {type: integer}
        needed: {type: integer}
        nextFailure: {type: string, description: 'Such as: survives the loss of NODE2, not of NODE1'}
    Witness:
      type: object
      required: [kind, healthy, vote, nodes, flaws]
      properties:
        kind: {type: string, enum: [none, machine, share, disk, cloud]}
        location: {type: string, description: 'The address of the store, or the name of the machine'}
        account: {type: string}
        resource: {type: string}
        healthy: {type: boolean}
        vote: {type: boolean, description: Its vote counts now}
        problem: {type: string}
        expires: {type: string, format: date-time, description: The end of the credentials}
        nodes: {type: array, items: {$ref: '#/components/schemas/WitnessProbe'}}
        flaws: {type: array, items: {$ref: '#/components/schemas/WitnessFlaw'}}
    WitnessProbe:
      type: object
      required: [node, latencySeconds]
      properties:
        node: {type: string}
        latencySeconds: {type: number}
        error: {type: string}
    WitnessFlaw:
      type: object
      required: [text, serious]
      properties:
        text: {type: string}
        serious: {type: boolean}
    NewWitness:
      description: 'Either kind and location, or resource'
      type: object
      properties:
        kind: {type: string, enum: [share, disk, cloud]}
        location:
          type: string
          description: |
            A share is `\\SERVER\SHARE`, or a directory that every node has mounted. A disk is a shared
            device without a file system. A cloud is `https://ACCOUNT.blob.core.windows.net[/CONTAINER]`
            or `s3://BUCKET[/PREFIX]?region=REGION[&endpoint=URL]`.
        account: {type: string, description: 'The user on the share, or the ID of the S3 access key'}
        secret: {type: string, description: 'The password, key or shared access signature'}
        adjustTiming: {type: boolean, description: Raise SameSubnetThreshold if the store is too slow for the lease}
        resource: {type: string, description: An online resource that describes the store. The timing is adjusted if necessary.}
    WitnessResult:
      type: object
      required: [vote, nodes, flaws]
      properties:
        resource: {type: string}
        vote: {type: boolean, description: It has a vote now. It gets one when the number of nodes that vote is even.}
        timing: {type: string, description: The change of the timing that the store needs}
        nodes: {type: array, items: {$ref: '#/components/schemas/WitnessProbe'}}
        flaws: {type: array, items: {$ref: '#/components/schemas/WitnessFlaw'}}
    NewJoinToken:
      type: object
      properties:
        lifeSeconds: {type: integer, minimum: 1, maximum: 86400, description: The default is 3600}
        node: {type: string, description: 'The name of the machine. With address, it lets the command write the configuration file.'}
        address: {type: string, description: The IPv4 address of the machine. The token is bound to neither.}
    JoinToken:
      type: object
      required: [token, expires, host, command, witnessCommand]
      properties:
        token: {type: string}
        expires: {type: string, format: date-time}
        host: {type: string, description: The address and port at which to join}
        command: {type: string, description: 'Run it as root on the new node, and then start the service clusd. It contains the token.'}
        witnessCommand: {type: string, description: Run this instead to make the machine the witness}
    Fencing:
      type: object
      properties:
        running: {type: boolean}
        device: {type: string, description: The device that has confirmed the power-off}
        failure: {type: string, description: 'Why it failed; with device, the node was not switched on again'}
