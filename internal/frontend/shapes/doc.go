// Package shapes compares the shapes of a ClusAPI server's answers with clusd's, and only reads.
// A shape is an answer without its values: the result code, the form of the data, and the names,
// types and order of the properties.
//
//   - allowed.go lists all that may be sent, and conn.go sends nothing else.
//   - survey.go asks one object of each class and of each of Microsoft's resource types, so the
//     number of calls does not depend on the size of the cluster.
//   - decode.go drops the values, and redact.go drops the names that a site may have chosen.
//   - compare.go compares the rest with clusd.csv, and report.go prints the differences.
//
// clusd.csv has clusd's shapes. When a change of clusd makes it stale, rewrite it with
//
//	go test -tags system ./internal/frontend/shapes -run TestBuiltInShapes -update
package shapes
