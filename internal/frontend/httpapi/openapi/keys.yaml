paths:
  /keys:
    get:
      operationId: getKeys
      summary: Get the state of the cluster's keys
      x-access: all
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Keys'}}}
        default: {$ref: '#/components/responses/Error'}
  /keys/rotate:
    post:
      operationId: rotateKeys
      summary: Begin to replace the cluster's keys
      description: |
        The cluster finishes by itself. The certificate that it has made for this API changes too.
        Passwords and the values of secrets stay.
      responses:
        "204": {description: A rotation is running}
        default: {$ref: '#/components/responses/Error'}
components:
  schemas:
    Keys:
      type: object
      required: [fingerprint, rotations]
      properties:
        fingerprint: {type: string, description: Of the key that new backups use}
        rotations: {type: integer, description: The number of finished rotations}
        step: {type: string, description: The step of the running rotation; absent if there is none}
        obstacle: {type: string, description: Why that step has not finished}
        refusal: {type: string, description: Why no rotation can begin; absent if one can}
