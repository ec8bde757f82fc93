package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// This example lists the groups of a cluster. It needs a running cluster.
func Example() {
	ctx := context.Background()
	c, err := client.Dial(ctx, client.Config{
		Nodes:    []string{"192.0.2.11", "192.0.2.12"},
		User:     "admin",
		Password: os.Getenv("CLUSCTL_PASSWORD"),
	})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	err = c.Do(ctx, func() error {
		groups, listErr := c.GroupList()
		for i := range groups {
			g := &groups[i]
			fmt.Println(g.Name, client.Groups.StateName(g.State), g.Owner)
		}
		return listErr
	})
	if err != nil {
		log.Print(err)
	}
}

// This example creates a group and brings it online. Do may call the function again after a lost
// connection, so the function accepts a group that already exists.
func ExampleClient_Do() {
	ctx := context.Background()
	tickets, err := client.LoadTickets(os.Getenv)
	if err != nil {
		log.Fatal(err)
	}
	c, err := client.Dial(ctx, client.Config{Nodes: []string{"node1.corp.example"}, Tickets: tickets, Stay: true})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	err = c.Do(ctx, func() error {
		if createErr := c.CreateGroup("Shop", 0); createErr != nil && !client.Exists(createErr) {
			return createErr
		}
		return c.With(client.Groups, "Shop", (*client.Object).OnlineAtBest)
	})
	if err != nil && !errors.Is(err, client.Pending) {
		log.Print(err)
	}
}

// This example prints group events until the connection is lost.
func ExampleClient_OpenPort() {
	c, err := client.Dial(context.Background(), client.Config{
		Nodes: []string{"192.0.2.11"}, User: "admin", Password: os.Getenv("CLUSCTL_PASSWORD"),
	})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	port, err := c.OpenPort([]string{"group"})
	for err == nil {
		var events []client.PortEvent
		events, err = port.Next()
		for _, e := range events {
			fmt.Println(e.Name, e.What, e.Detail)
		}
	}
	log.Print(err)
}

func ExampleProperty_SetText() {
	syntax, err := client.SyntaxOf("dword")
	if err != nil {
		log.Fatal(err)
	}
	p := client.Property{Name: "Priority", Syntax: syntax}
	if err := p.SetText("high"); err != nil {
		log.Fatal(err)
	}
	fmt.Println(p.Text()) // pass p to Object.SetProperties to store it
	// Output: 3000
}

func ExampleSets() {
	fmt.Printf("%q\n", client.Sets("[Shop IP] and ([Disk A] or [Disk B])", nil))
	// Output: [["Shop IP"] ["Disk A" "Disk B"]]
}

func ExampleStatus() {
	err := fmt.Errorf("group %q: %w", "Shop", client.Status(5013)) // as Client.Open returns it

	fmt.Println(err)
	fmt.Println(errors.Is(err, win32.ErrGroupNotFound), errors.Is(err, win32.ErrAccessDenied))
	fmt.Println(client.Gone(err))
	// Output:
	// group "Shop": there is no such group (ERROR_GROUP_NOT_FOUND, 5013): list them with: clusctl group list
	// true false
	// true
}
