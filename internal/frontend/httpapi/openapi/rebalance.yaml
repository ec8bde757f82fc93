paths:
  /cluster/rebalance:
    get:
      operationId: planRebalance
      summary: List the moves that would even out the running groups over the nodes
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/RebalancePlan'}}}
        default: {$ref: '#/components/responses/Error'}
    post:
      operationId: rebalance
      summary: Even out the running groups over the nodes
      description: >-
        Without wait, all moves begin at once. With wait, they are made one at a time, and none begins
        after a failure or after the wait has ended.
      parameters: [{$ref: '#/components/parameters/wait'}]
      responses:
        "200":
          description: The moves have begun or, with wait, have succeeded
          content: {application/json: {schema: {$ref: '#/components/schemas/RebalancePlan'}}}
        default: {$ref: '#/components/responses/Error'}
components:
  schemas:
    RebalancePlan:
      type: object
      required: [moves, nodes, held]
      properties:
        moves: {type: array, items: {$ref: '#/components/schemas/RebalanceMove'}}
        nodes: {type: array, items: {$ref: '#/components/schemas/RebalanceNode'}}
        held: {type: object, additionalProperties: {type: integer}, description: The number of groups that may not move for each reason}
    RebalanceMove:
      type: object
      required: [group, from, to]
      properties:
        group: {type: string}
        from: {type: string}
        to: {type: string}
        with: {type: array, items: {type: string}, description: The groups that move along}
    RebalanceNode:
      type: object
      required: [name, before, after]
      properties:
        name: {type: string}
        before: {type: integer, description: Running groups before the moves}
        after: {type: integer}
