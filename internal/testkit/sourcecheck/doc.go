// Package sourcecheck tests rules of the source code that no linter can express.
package sourcecheck
