paths:
  /whatif/groups:
    post:
      operationId: whatIfGroups
      x-access: read
      summary: Predict the effects of starting, stopping or moving several groups at once
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/GroupsWhatIf'}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/GroupsForecast'}}}
        default: {$ref: '#/components/responses/Error'}
components:
  schemas:
    GroupsWhatIf:
      type: object
      required: [action, groups]
      properties:
        action: {type: string, enum: [online, offline, move]}
        groups: {type: array, items: {type: string}, minItems: 1, maxItems: 2000}
        node: {type: string, description: The target of a move; by default the cluster chooses}
    GroupsForecast:
      type: object
      required: [forecast, refusals]
      properties:
        forecast: {$ref: '#/components/schemas/Forecast'}
        refusals: {type: array, items: {$ref: '#/components/schemas/GroupRefusal'}}
    GroupRefusal:
      type: object
      required: [id, group, message]
      properties:
        id: {type: string}
        group: {type: string}
        message: {type: string}
