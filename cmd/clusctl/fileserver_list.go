package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"clusd/internal/api/bulk"
	"clusd/internal/api/fileserver"
	naming "clusd/internal/api/names"
	"clusd/internal/api/removal"
	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
)

const fileServerRemoveHelp = `Stop a file server, and delete it with all its shares. Its network name and address go too, ` +
	`unless another resource uses them.

A replicated disk, or a disk that had a resource before, stays online in its group: clusctl disk rm deletes it. ` +
	`A Physical Disk that was made for a shared device goes with the server's own group, unless that has other resources.`

// fileServerResult is a file server in JSON and YAML.
type fileServerResult struct {
	Name      string        `json:"name"`
	State     string        `json:"state"`
	Node      string        `json:"node"`
	Group     string        `json:"group"`
	Server    string        `json:"server"`    // the name of the resource
	Addresses []string      `json:"addresses"` // those of its group
	Disks     []string      `json:"disks"`     // the names of their resources
	Shares    []shareResult `json:"shares"`
}

type shareResult struct {
	Name      string `json:"name"`
	State     string `json:"state"`
	Directory string `json:"directory"`
	Resource  string `json:"resource"`
}

func (a *app) fileServerObjectCommands() []*cobra.Command {
	complete := a.complete(client.Groups)
	return []*cobra.Command{
		a.shows(&cobra.Command{Use: "list", Short: "List the file servers", Args: noArgs}, listFileServers),
		a.shows(&cobra.Command{
			Use: "show NAME", Short: "Show the address, the disks and the shares of a file server", Args: takes("NAME"), ValidArgsFunction: complete,
		}, showFileServer),
		a.removes(removal.FileServer, &cobra.Command{
			Short: "Stop a file server and delete it from the cluster; its files stay", Long: fileServerRemoveHelp, ValidArgsFunction: complete,
		}),
	}
}

func readFileServers(c *client.Client) ([]fileServerResult, error) {
	list := []fileServerResult{}
	err := eachOfType(c, fileserver.Type, func(group *bulk.Group, server *bulk.Resource) {
		result := fileServerResult{
			Name: fileserver.NameOf(server.Name), State: client.Resources.StateName(server.State), Node: group.Owner, Group: group.Name,
			Server: server.Name, Addresses: append([]string{}, addressesIn(group)...), Disks: []string{}, Shares: []shareResult{},
		}
		for i := range group.Resources {
			switch r := &group.Resources[i]; {
			case strings.EqualFold(r.Type, fileserver.ShareType) && dependsOn(r, server):
				share := shareResult{privateText(r, "ShareName"), client.Resources.StateName(r.State), privateText(r, "Path"), r.Name}
				result.Shares = append(result.Shares, share)
			case strings.EqualFold(r.Type, physicalDisk) && dependsOn(server, r):
				result.Disks = append(result.Disks, r.Name)
			}
		}
		list = append(list, result)
	})
	slices.SortFunc(list, func(x, y fileServerResult) int { return strings.Compare(naming.Fold(x.Name), naming.Fold(y.Name)) })
	return list, err
}

func listFileServers(c *client.Client, _ []string) (view, error) {
	list, err := readFileServers(c)
	t := &table{empty: "There are no file servers.", columns: []column{
		{"NAME", "name", false},
		{"STATE", "state", false},
		{"ADDRESS", "addresses", false},
		{"NODE", "node", false},
		{"SHARES", "shares", false},
		{"GROUP", "group", true},
	}}
	for i := range list {
		server := &list[i]
		var shares []string
		for _, share := range server.Shares {
			shares = append(shares, share.Name)
		}
		t.add(server.Name, server.State, strings.Join(server.Addresses, ","), server.Node, strings.Join(shares, ","), server.Group)
	}
	return typedTable{t, list}, err
}

// showFileServer finds a server by its name, its resource or its group, as the other commands do.
func showFileServer(c *client.Client, args []string) (view, error) {
	list, err := readFileServers(c)
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(list, func(f fileServerResult) bool { return naming.Equal(f.Name, args[0]) || naming.Equal(f.Server, args[0]) })
	if at < 0 {
		at = slices.IndexFunc(list, func(f fileServerResult) bool { return naming.Equal(f.Group, args[0]) })
	}
	if at < 0 {
		return nil, exit.Errorf(exit.NotFound, "there is no file server %q: see clusctl fileserver list", args[0])
	}
	server := &list[at]
	return &document{server, server.Name, func(s *screen, wide bool) {
		s.sentence("File server %q is %s on %s, in group %q.", server.Name, server.State, server.Node, server.Group)
		s.sentence("Addresses: %s", listOr(server.Addresses, ", ", "none"))
		s.sentence("Disks: %s", listOr(server.Disks, ", ", "none"))
		fmt.Fprintln(s)
		t := &table{columns: []column{{"SHARE", "name", false}, {"STATE", "state", false}, {"DIRECTORY", "directory", false}, {"RESOURCE", "resource", false}}}
		for _, share := range server.Shares {
			t.add(share.Name, share.State, share.Directory, share.Resource)
		}
		t.text(s, wide)
	}}, nil
}
