paths:
  /windows/check:
    post:
      operationId: checkWindows
      summary: Check whether the cluster is ready for Windows' tools
      requestBody:
        content:
          application/json:
            schema:
              type: object
              properties:
                tools: {type: integer, description: The year of the Windows Server whose tools the client has}
                time: {type: string, format: date-time, description: The time by the client's clock}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Validation'}}}
        default: {$ref: '#/components/responses/Error'}
  /windows/recording:
    get:
      operationId: getRecording
      x-access: all
      summary: Get the state of the latest recording of calls
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Recording'}}}
        default: {$ref: '#/components/responses/Error'}
  /windows/recording/start:
    post:
      operationId: startRecording
      summary: Record the calls of clients on all nodes
      description: A new recording replaces the last one. A recording that runs only gets the new end.
      requestBody:
        content:
          application/json:
            schema:
              type: object
              properties:
                seconds: {type: integer, description: 'From 1 to 86400; the default is 3600'}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Recording'}}}
        default: {$ref: '#/components/responses/Error'}
  /windows/recording/stop:
    post:
      operationId: stopRecording
      summary: End the recording, and keep it
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Recording'}}}
        default: {$ref: '#/components/responses/Error'}
  /windows/recording/page:
    post:
      operationId: readRecording
      summary: Read up to 512 KiB of a node's recorded calls, or of its clusd windows-report
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [node, part]
              properties:
                node: {type: string}
                part: {type: string, description: calls or windows-report}
                started: {type: string, format: date-time, description: 'For calls, the value that the recording has'}
                offset: {type: integer, description: In bytes}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: object
                properties:
                  data: {type: string, format: byte, description: Shorter than 512 KiB only at the end}
                  problem: {type: string, description: Why the node has given no data}
        default: {$ref: '#/components/responses/Error'}
components:
  schemas:
    Recording:
      type: object
      required: ["on", nodes]
      properties:
        started: {type: string, format: date-time, description: Missing if nothing has been recorded}
        until: {type: string, format: date-time}
        stopped: {type: boolean, description: A client has ended it}
        "on": {type: boolean}
        nodes:
          type: array
          items:
            type: object
            required: [node, state, calls, bytes]
            properties:
              node: {type: string}
              state: {type: string, enum: ["on", "off", full, failed, unknown]}
              calls: {type: integer}
              bytes: {type: integer}
              problem: {type: string, description: Why calls are missing}
