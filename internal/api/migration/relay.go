package migration

import "io"

// Relay carries the connections of a live migration between two nodes, over the port and with the
// certificates of the cluster. Its methods are safe for concurrent use, and wait for no other node.
type Relay interface {
	// Accept joins the connections that one node opens for a ticket to a local Unix socket. Closing
	// the result ends those connections, and refuses further ones.
	Accept(ticket string, from uint32, socket string) (io.Closer, error)
	// Forward listens on a local Unix socket, and carries its connections to the node that accepts
	// the ticket. Closing the result ends those connections, and removes the socket.
	Forward(ticket string, to uint32, socket string) (io.Closer, error)
}
