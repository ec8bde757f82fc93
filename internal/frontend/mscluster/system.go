package mscluster

import (
	"cmp"
	"fmt"
	"os"
	"runtime"
	"strings"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/winproto/cim"
	"clusd/opnums/admin"
)

// systemTables returns the tables of root/cimv2, which describe this node.
func systemTables() []*table {
	status := func() column { return constants("Status", "OK") }
	return []*table{
		{
			name: "Win32_ComputerSystem",
			list: func(c *call) ([]row, error) { return single(c.NodeName())(c) },
			columns: []column{
				status(),
				constants("NumberOfLogicalProcessors", runtime.NumCPU()),
				memoryColumn("TotalPhysicalMemory", 1),
				columns("Caption DNSHostName Domain PartOfDomain DomainRole", readComputer),
			},
		},
		{
			name: "Win32_OperatingSystem", list: single(),
			columns: []column{
				status(), bootColumn(), memoryColumn("TotalVisibleMemorySize", 1024),
				columns("Caption CSName Version BuildNumber ProductType LocalDateTime", readSystem),
			},
		},
		{
			name: "Win32_Service", list: single(serviceName),
			columns: []column{
				status(),
				// Only a running service answers.
				constants("DisplayName State Started StartName ProcessId", "Cluster Service", "Running", true, "LocalSystem", os.Getpid()),
				columns("SystemName", func(c *call, _ row) (values, error) { return values{c.NodeName()}, nil }),
			},
		},
	}
}

// dnsDomain returns the DNS domain of the machine account, or else that of the cluster's name, or "".
func (c *call) dnsDomain() (string, error) {
	if domain, err := c.Domain(); err != nil || domain != "" {
		return domain, err
	}
	out, err := c.control(admin.Object{}, getFQDN, nil)
	_, domain, _ := strings.Cut(registry.DecodeSZ(out), ".")
	return domain, err
}

func readComputer(c *call, _ row) (values, error) {
	const standaloneServer, memberServer = 2, 3
	domain, err := c.Domain()
	role := memberServer
	if domain == "" {
		role = standaloneServer
	}
	return values{c.NodeName(), c.NodeName(), cmp.Or(domain, "WORKGROUP"), domain != "", role}, err
}

// readSystem reports the version of the persona, as ClusAPI does.
func readSystem(c *call, _ row) (values, error) {
	const server = 3
	v := c.Version()
	version := fmt.Sprintf("%d.%d.%d", v.Major, v.Minor, v.Build)
	return values{"clusd on Linux", c.NodeName(), version, cim.Text(v.Build), server, cim.FormatDateTime(time.Now())}, nil
}
