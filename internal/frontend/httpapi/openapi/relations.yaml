paths:
  /groups/{id}/relations:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: getGroupRelations
      summary: Show what a group needs, which groups need it, and its affinity rules
      description: |
        The ETag is that of the group. To change what the group needs, PATCH the group.
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/GroupRelations'}}}
        default: {$ref: '#/components/responses/Error'}
  /group-sets:
    get:
      operationId: listGroupSets
      summary: List the group sets
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/GroupSet'}}}}
        default: {$ref: '#/components/responses/Error'}
    post:
      operationId: createGroupSet
      summary: Create a group set
      parameters:
        - {$ref: '#/components/parameters/rehearse'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/NewGroupSet'}}}
      responses:
        "201":
          description: Created
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/GroupSet'}}}
        "204": {$ref: '#/components/responses/Unread'}
        default: {$ref: '#/components/responses/Error'}
  /group-sets/{id}:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: getGroupSet
      summary: Show a group set
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/GroupSet'}}}
        default: {$ref: '#/components/responses/Error'}
    patch:
      operationId: updateGroupSet
      summary: Change the given settings of a group set, all or none
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/GroupSetChange'}}}
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/GroupSet'}}}
        "204": {$ref: '#/components/responses/Unread'}
        default: {$ref: '#/components/responses/Error'}
    delete:
      operationId: deleteGroupSet
      summary: Delete a group set; its groups stay
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
      responses:
        "204": {description: 'Deleted, or a dry run has found no objection'}
        default: {$ref: '#/components/responses/Error'}
  /group-sets/{id}/properties:
    parameters: [{$ref: '#/components/parameters/id'}]
    get:
      operationId: getGroupSetProperties
      summary: List the properties of a group set
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Property'}}}}
        default: {$ref: '#/components/responses/Error'}
    patch:
      operationId: setGroupSetProperties
      summary: Set properties of a group set, all or none
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/PropertyChange'}}}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
components:
  schemas:
    Group:
      properties:
        dependsOn: {type: array, items: {type: string}, description: The groups that start before it}
        dependsOnSet: {type: string, description: The group set that starts before it; empty for none}
    NewGroup:
      properties:
        dependsOn: {type: array, items: {type: string}, description: The groups that start before it}
        dependsOnSet: {type: string, description: The group set that starts before it; empty for none}
        needsClones: {type: array, items: {type: string}, description: The clones whose instance it needs on its node}
        follows: {type: array, items: {type: string}, description: The groups and roles that must be online on its node}
    GroupChange:
      properties:
        dependsOn: {type: array, items: {type: string}, description: The groups that start before it}
        dependsOnSet: {type: string, description: The group set that starts before it; empty for none}
        needsClones: {type: array, items: {type: string}, description: The clones whose instance it needs on its node}
        follows: {type: array, items: {type: string}, description: The groups and roles that must be online on its node}
    GroupRelations:
      type: object
      required: [dependsOn, dependsOnSet, needsClones, follows, groupSet, neededBy, rules]
      properties:
        dependsOn: {type: array, items: {type: string}, description: The groups that start before it}
        dependsOnSet: {type: string, description: The group set that starts before it; empty for none}
        needsClones: {type: array, items: {type: string}, description: The clones whose instance it needs on its node}
        follows: {type: array, items: {type: string}, description: The groups and roles that must be online on its node}
        groupSet: {type: string, description: The set that it is in; empty for none}
        neededBy: {type: array, items: {$ref: '#/components/schemas/Dependent'}}
        rules: {type: array, items: {$ref: '#/components/schemas/AffinityRule'}}
    Dependent:
      type: object
      required: [group, relation]
      properties:
        group: {type: string}
        relation:
          type: string
          enum: [dependsOn, dependsOnSet, groupSet, needsClones, follows]
          description: The setting of that group. With groupSet, its set depends on this group's set, or this group's set is global.
    GroupSet:
      type: object
      required: [id, name, groups, dependsOn]
      properties:
        id: {type: string}
        name: {type: string}
        groups: {type: array, items: {type: string}}
        dependsOn: {type: array, items: {type: string}, description: The sets that start before it}
        clone: {type: string, description: The clone whose instances it holds}
    NewGroupSet:
      type: object
      required: [name]
      properties:
        name: {type: string}
        groups: {type: array, items: {type: string}}
        dependsOn: {type: array, items: {type: string}, description: The sets that start before it}
        common: {$ref: '#/components/schemas/Values'}
    GroupSetChange:
      type: object
      description: A group that is added leaves its previous set.
      properties:
        groups: {type: array, items: {type: string}}
        dependsOn: {type: array, items: {type: string}, description: The sets that start before it}
