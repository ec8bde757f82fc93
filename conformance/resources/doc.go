// Package resources tests the resource types on real clusters: addresses move, names resolve, disks
// are mounted and applications serve. It has only tests, which use package nodes and therefore need
// root.
package resources
