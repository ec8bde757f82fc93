paths:
  /addresses:
    get:
      operationId: listAddresses
      summary: List the addresses of the resources of the types IP Address and IPv6 Address
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/ResourceAddress'}}}}
        default: {$ref: '#/components/responses/Error'}
components:
  schemas:
    ResourceAddress:
      type: object
      required: [id, name, address]
      properties:
        id: {type: string, description: Of the resource}
        name: {type: string}
        address: {type: string}
