paths:
  /apply:
    post:
      operationId: applyManifest
      summary: Create or update what a manifest declares
      description: |
        The body is a manifest of at most 4 MiB, in YAML or JSON. A dry run needs only read access,
        unless the settings of a clone differ. An invalid manifest gets a 400 whose message has one line for each
        problem. `secretFile` and `secretEnv` are refused: write `NAME:secret: VALUE` instead.

        The steps are not one transaction. If a step or the wait fails, the error has the field
        `plan`. Steps that have begun continue when the client disconnects.
      parameters:
        - {$ref: '#/components/parameters/planOnly'}
        - {$ref: '#/components/parameters/planRevision'}
        - {$ref: '#/components/parameters/wait'}
      requestBody:
        required: true
        content:
          application/yaml: {}
          application/json: {schema: {type: object}}
      responses:
        "200": {$ref: '#/components/responses/Plan'}
        default: {$ref: '#/components/responses/Error'}
  /export:
    get:
      operationId: exportManifest
      summary: Get the cluster's groups, clones, rules and fault domains as a manifest
      description: Comments at the top name the secrets and hidden values that it leaves out.
      parameters:
        - {name: group, in: query, schema: {type: string}, description: Only this group}
      responses:
        "200":
          description: OK
          content: {application/yaml: {}}
        default: {$ref: '#/components/responses/Error'}
components:
  parameters:
    planOnly: {name: dryRun, in: query, schema: {type: boolean}, description: Only validate and list the steps}
    planRevision:
      name: If-Match
      in: header
      schema: {type: string}
      description: |
        The `revision` of a dry run. Unless the request has the same steps now, the answer is 412,
        with the new steps in the field `plan`.
  responses:
    Plan:
      description: OK
      content: {application/json: {schema: {$ref: '#/components/schemas/Plan'}}}
  schemas:
    Error:
      properties:
        plan: {$ref: '#/components/schemas/Plan'}
    Plan:
      type: object
      required: [changed, dryRun, revision, steps, notes]
      properties:
        changed: {type: boolean, description: 'A step has or may have changed the cluster; in a dry run, there are steps'}
        dryRun: {type: boolean}
        revision: {type: string, description: 'For If-Match; it includes its quotes'}
        steps: {type: array, items: {$ref: '#/components/schemas/PlanStep'}}
        notes: {type: array, items: {type: string}, description: 'Remarks, such as that a setting takes effect at the next start'}
        forecast: {$ref: '#/components/schemas/Forecast'}
    PlanStep:
      type: object
      required: [action, kind, name, description, status]
      properties:
        action: {type: string, description: 'create, update, move, online, offline or skip'}
        kind: {type: string, description: 'Such as group, resource or clone'}
        name: {type: string}
        description: {type: string}
        status:
          type: string
          enum: [planned, done, failed]
          description: A planned step has not run. A failed step may have made a part of its change.
