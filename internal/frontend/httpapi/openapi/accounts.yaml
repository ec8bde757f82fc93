paths:
  /accounts:
    get:
      operationId: listAccounts
      summary: List the accounts of the cluster
      description: |
        The list omits domain accounts, and those in the users.json of a node. Its ETag applies to
        all changes of accounts. An API token cannot make these changes.
      x-access: all
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Account'}}}}
        default: {$ref: '#/components/responses/Error'}
    post:
      operationId: createAccount
      summary: Add an account
      description: |
        If the account exists with the same password and groups, the answer has `changed: false`.
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/NewAccount'}}}
      responses:
        "201":
          description: Created
          content: {application/json: {schema: {$ref: '#/components/schemas/AccountResult'}}}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
  /accounts/{id}:
    parameters: [{name: id, in: path, required: true, schema: {type: string}, description: 'The name of an account'}]
    patch:
      operationId: updateAccount
      summary: Set a password, or disable or enable an account
      description: |
        A new password and disabling end the sessions and API tokens of the account. You cannot
        disable your own account.
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/AccountChange'}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/AccountResult'}}}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
    delete:
      operationId: deleteAccount
      summary: Remove an account other than your own, with its API tokens
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/AccountResult'}}}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
  /access:
    get:
      operationId: getAccess
      summary: Get the access list
      description: |
        Its ETag applies to all changes of access. An API token cannot make these changes. A change
        that would take full access from its author is refused.
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/AccessList'}}}
        default: {$ref: '#/components/responses/Error'}
    patch:
      operationId: setAccessSDDL
      summary: Replace the parts of the security descriptor that the SDDL contains
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/AccessSDDL'}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/AccessList'}}}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
  /access/{id}:
    parameters: [{name: id, in: path, required: true, schema: {type: string}, description: 'A SID, or the name of an account of the cluster or of a well-known group'}]
    put:
      operationId: setAccess
      summary: Grant or block access
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/AccessChange'}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/AccessList'}}}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
    delete:
      operationId: deleteAccess
      summary: Remove an account from the access list
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/AccessList'}}}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
  /tokens:
    get:
      operationId: listTokens
      summary: List the API tokens
      x-access: all
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
      responses:
        "200":
          description: OK
          headers: {ETag: {$ref: '#/components/headers/ETag'}}
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/APIToken'}}}}
        default: {$ref: '#/components/responses/Error'}
    post:
      operationId: createToken
      summary: Create an API token
      description: |
        Only this answer has the secret. An API token cannot create another.
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/NewAPIToken'}}}
      responses:
        "201":
          description: Created
          content: {application/json: {schema: {$ref: '#/components/schemas/APIToken'}}}
        "204": {$ref: '#/components/responses/Valid'}
        default: {$ref: '#/components/responses/Error'}
  /tokens/{id}:
    parameters: [{name: id, in: path, required: true, schema: {type: string}, description: 'The name of an API token'}]
    delete:
      operationId: revokeToken
      summary: Revoke an API token on all nodes
      parameters:
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/rehearse'}
      responses:
        "204": {description: Done}
        default: {$ref: '#/components/responses/Error'}
components:
  securitySchemes:
    bearer: {type: http, scheme: bearer, description: The secret of an API token}
  schemas:
    Session:
      properties:
        token: {type: string, description: The name of the API token that the request has used}
    AccessLevel:
      type: string
      enum: [none, read, backup, all]
      description: What the access list gives an account, with its groups
    Account:
      type: object
      required: [name, sid, groups, disabled, access]
      properties:
        name: {type: string}
        sid: {type: string}
        groups: {type: array, items: {type: string}, description: SIDs}
        disabled: {type: boolean}
        access: {$ref: '#/components/schemas/AccessLevel'}
    NewAccount:
      type: object
      description: Exactly one of access and groups is required.
      required: [name, password]
      properties:
        name: {type: string}
        password: {type: string}
        access: {type: string, enum: [read, all], description: 'read adds an entry to the access list, and all means the group Administrators'}
        groups: {type: array, items: {type: string}, description: SIDs}
    AccountChange:
      type: object
      properties:
        password: {type: string}
        disabled: {type: boolean}
    AccountResult:
      type: object
      required: [name, sid, changed]
      properties:
        name: {type: string}
        sid: {type: string}
        changed: {type: boolean}
        revokedTokens: {type: array, items: {type: string}, description: The API tokens that the change has ended}
        behind: {type: array, items: {type: string}, description: The nodes that may accept the old password until they rejoin}
    AccessList:
      type: object
      required: [entries, sddl]
      properties:
        entries: {type: array, items: {$ref: '#/components/schemas/AccessEntry'}}
        sddl: {type: string, description: 'The security descriptor, or empty if clusd cannot write it as SDDL'}
    AccessEntry:
      type: object
      required: [account, sid, access, blocked]
      properties:
        account: {type: string, description: 'The name, or the SID if the name is unknown'}
        sid: {type: string}
        access: {type: string, enum: [read, all]}
        blocked: {type: boolean, description: The entry denies that access}
        effective: {$ref: '#/components/schemas/AccessLevel'}
    AccessChange:
      type: object
      required: [access]
      properties:
        access: {type: string, enum: [read, all, blocked]}
    AccessSDDL:
      type: object
      required: [sddl]
      properties:
        sddl: {type: string}
    NewAPIToken:
      type: object
      required: [name, access]
      properties:
        name: {type: string, description: '1 to 64 ASCII letters, digits, dots, hyphens and underscores, beginning with a letter or digit'}
        account: {type: string, description: An account of the cluster; the default is your own}
        access: {type: string, enum: [read, all]}
        lifetimeSeconds: {type: integer, minimum: 1, maximum: 31622400, description: The default is 30 days}
    APIToken:
      type: object
      required: [name, account, access, created, createdBy, expires, expired]
      properties:
        name: {type: string}
        account: {type: string}
        access: {type: string, enum: [read, all], description: The token never has more than its account}
        created: {type: string, format: date-time}
        createdBy: {type: string}
        expires: {type: string, format: date-time}
        expired: {type: boolean}
        secret: {type: string, description: 'Only after creation. Send it as Authorization: Bearer SECRET.'}
