paths:
  /whatif/request:
    post:
      operationId: whatIfRequest
      summary: Predict the effects of a change by making it on a copy of the cluster
      description: The change is any request that needs full access, and takes If-Match or dryRun.
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/SupposedRequest'}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Forecast'}}}
        default: {$ref: '#/components/responses/Error'}
components:
  schemas:
    SupposedRequest:
      type: object
      required: [method, path]
      properties:
        method: {type: string, example: DELETE}
        path: {type: string, example: '/groups/Shop?force=true'}
        body: {type: object, additionalProperties: true}
    Unprotected:
      type: object
      description: A group that would run, but would no longer survive a failure
      required: [group, why]
      properties:
        group: {type: string}
        why: {type: string}
    Drain:
      type: object
      properties:
        node: {type: string, description: The target; by default the cluster chooses}
        keepRunning: {type: boolean, description: 'Leave a group that no other node can run where it is, and let the drain fail'}
