paths:
  /affinity-rules:
    get:
      operationId: listAffinityRules
      summary: List the affinity rules
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/AffinityRule'}}}}
        default: {$ref: '#/components/responses/Error'}
    post:
      operationId: createAffinityRule
      summary: Create an affinity rule
      parameters:
        - {$ref: '#/components/parameters/rehearse'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/NewAffinityRule'}}}
      responses:
        "201":
          description: Created
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/AffinityRule'}}}
        "204": {$ref: '#/components/responses/Unread'}
        default: {$ref: '#/components/responses/Error'}
  /affinity-rules/{id}:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: getAffinityRule
      summary: Show an affinity rule
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/AffinityRule'}}}
        default: {$ref: '#/components/responses/Error'}
    patch:
      operationId: updateAffinityRule
      summary: Change the given settings of an affinity rule, all or none
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/AffinityRuleChange'}}}
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/AffinityRule'}}}
        "204": {$ref: '#/components/responses/Unread'}
        default: {$ref: '#/components/responses/Error'}
    delete:
      operationId: deleteAffinityRule
      summary: Delete an affinity rule; its groups stay
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
      responses:
        "204": {description: 'Deleted, or a dry run has found no objection'}
        default: {$ref: '#/components/responses/Error'}
  /fault-domains:
    get:
      operationId: listFaultDomains
      summary: List the fault domains
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/FaultDomain'}}}}
        default: {$ref: '#/components/responses/Error'}
    post:
      operationId: createFaultDomain
      summary: Create a fault domain
      parameters:
        - {$ref: '#/components/parameters/rehearse'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/NewFaultDomain'}}}
      responses:
        "201":
          description: Created
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/FaultDomain'}}}
        "204": {$ref: '#/components/responses/Unread'}
        default: {$ref: '#/components/responses/Error'}
  /fault-domains/{id}:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: getFaultDomain
      summary: Show a fault domain
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/FaultDomain'}}}
        default: {$ref: '#/components/responses/Error'}
    patch:
      operationId: updateFaultDomain
      summary: Change the given settings of a fault domain, all or none
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/FaultDomainChange'}}}
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/FaultDomain'}}}
        "204": {$ref: '#/components/responses/Unread'}
        default: {$ref: '#/components/responses/Error'}
    delete:
      operationId: deleteFaultDomain
      summary: Delete an empty site, rack or chassis
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
      responses:
        "204": {description: 'Deleted, or a dry run has found no objection'}
        default: {$ref: '#/components/responses/Error'}
  /fault-domain-xml:
    get:
      operationId: exportFaultDomains
      summary: Show all fault domains in the XML of Get-ClusterFaultDomainXML
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/FaultDomainXML'}}}
        default: {$ref: '#/components/responses/Error'}
    put:
      operationId: importFaultDomains
      summary: Replace all fault domains
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/FaultDomainXML'}}}
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/FaultDomainXML'}}}
        "204": {$ref: '#/components/responses/Unread'}
        default: {$ref: '#/components/responses/Error'}
  /attributes:
    get:
      operationId: listAttributes
      summary: List the attributes of all nodes
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/NodeAttributes'}}}}
        default: {$ref: '#/components/responses/Error'}
  /nodes/{id}/attributes:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: getNodeAttributes
      summary: Show the attributes of a node
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/NodeAttributes'}}}
        default: {$ref: '#/components/responses/Error'}
    patch:
      operationId: setNodeAttributes
      summary: Set and delete attributes of a node, all or none
      description: |
        The ETag covers only the lifetime forever, because agents keep changing the other attributes.
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {name: dryRun, in: query, schema: {type: boolean}, description: 'Return the warnings, and change nothing'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/AttributeChange'}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/AttributeResult'}}}
        default: {$ref: '#/components/responses/Error'}
components:
  schemas:
    AffinityRule:
      type: object
      required: [name, type, enabled, soft, groups, violated]
      properties:
        name: {type: string}
        type: {type: string, enum: [SameNode, DifferentNode, SameFaultDomain, DifferentFaultDomain]}
        enabled: {type: boolean}
        soft: {type: boolean, description: It only guides placement}
        groups: {type: array, items: {type: string}}
        violated: {type: boolean, description: The groups are not placed as it demands}
    NewAffinityRule:
      type: object
      description: By default a rule is enabled and not soft.
      required: [name, type]
      properties:
        name: {type: string}
        type: {type: string, enum: [SameNode, DifferentNode, SameFaultDomain, DifferentFaultDomain]}
        enabled: {type: boolean}
        soft: {type: boolean, description: It only guides placement}
        groups: {type: array, items: {type: string}}
    AffinityRuleChange:
      type: object
      properties:
        type: {type: string, enum: [SameNode, DifferentNode, SameFaultDomain, DifferentFaultDomain]}
        enabled: {type: boolean}
        soft: {type: boolean, description: It only guides placement}
        groups: {type: array, items: {type: string}}
        addGroups: {type: array, items: {type: string}}
        removeGroups: {type: array, items: {type: string}}
    FaultDomain:
      type: object
      required: [id, name, type, parent, description, location]
      properties:
        id: {type: string}
        name: {type: string}
        type: {type: string, enum: [Site, Rack, Chassis, Node]}
        parent: {type: string, description: The fault domain that contains it; empty for none}
        description: {type: string}
        location: {type: string}
    NewFaultDomain:
      type: object
      required: [name, type]
      properties:
        name: {type: string}
        type: {type: string, enum: [Site, Rack, Chassis]}
        parent: {type: string, description: The fault domain that contains it; empty for none}
        description: {type: string}
        location: {type: string}
    FaultDomainChange:
      type: object
      properties:
        name: {type: string}
        parent: {type: string, description: The fault domain that contains it; empty for none}
        description: {type: string}
        location: {type: string}
    FaultDomainXML:
      type: object
      required: [xml]
      properties:
        xml: {type: string}
    NodeAttributes:
      type: object
      required: [name]
      properties:
        name: {type: string}
        forever: {type: object, additionalProperties: {type: string}}
        reboot: {type: object, additionalProperties: {type: string}, description: 'They last until the node goes down, and hide the others'}
    AttributeChange:
      type: object
      required: [values]
      properties:
        lifetime: {type: string, enum: [forever, reboot], description: The default is forever.}
        values: {type: object, additionalProperties: {type: string, nullable: true}, description: Null deletes an attribute.}
    AttributeResult:
      type: object
      properties:
        warnings: {type: array, items: {type: string}}
