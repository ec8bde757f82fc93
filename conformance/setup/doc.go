// Package setup tests how clusctl builds a cluster of machines over ssh.
package setup
