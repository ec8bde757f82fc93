// Command print writes the OpenAPI document to standard output, for the types of the console.
package main

import (
	"log"
	"os"

	"clusd/internal/frontend/httpapi/openapi"
)

func main() {
	document, err := openapi.Document()
	if err != nil {
		log.Fatal(err)
	}
	if _, err := os.Stdout.Write(document); err != nil {
		log.Fatal(err)
	}
}
