package node

import (
	"context"
	"fmt"
	"time"

	"clusd/cmd/clusd/internal/config"
	"clusd/msrpc"
)

// register adds the interfaces served on port to the endpoint map, until remove is called.
func register(endpoints *msrpc.Registry, port uint16, interfaces []*msrpc.Interface) (remove func()) {
	list := make([]msrpc.Endpoint, len(interfaces))
	for n, i := range interfaces {
		list[n] = msrpc.Endpoint{Interface: i.ID, Major: i.Major, Minor: i.Minor, Annotation: i.Name, Port: port}
	}
	return endpoints.Add(list...)
}

// rpcServer is an RPC server on one port.
type rpcServer struct {
	server *msrpc.Server
	port   uint16
	failed <-chan error // receives the result of Serve, then is closed
	grace  time.Duration
}

// startServer opens port and serves it on a goroutine that ends with stop.
func startServer(c *config.Config, port uint16, key string, cfg msrpc.Config) (*rpcServer, error) {
	server, err := msrpc.NewServer(cfg)
	if err != nil {
		return nil, fmt.Errorf("set up the RPC server: %w", err)
	}
	l, err := listen(c.NodeAddress, port, key)
	if err != nil {
		return nil, err
	}
	failed := make(chan error, 1)
	go func() {
		failed <- server.Serve(context.Background(), l)
		close(failed)
	}()
	return &rpcServer{server, portOf(l), failed, stopTimeout}, nil
}

// stop shuts the server down. Running calls may finish within the grace period.
func (r *rpcServer) stop() {
	ctx, cancel := context.WithTimeout(context.Background(), r.grace)
	defer cancel()
	// The error only means that calls were aborted.
	_ = r.server.Shutdown(ctx)
	for range r.failed { // until Serve has returned
	}
}
