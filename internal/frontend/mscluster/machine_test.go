package mscluster

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/winproto/cim"
)

func TestSystemClassesHaveDocumentedProperties(t *testing.T) {
	f := newFixture(t)
	var err error
	f.ns, err = f.open("root/cimv2", backupOperators)
	f.ok(err)
	f.want("SELECT CSName, OSArchitecture, MUILanguages FROM Win32_OperatingSystem WHERE SerialNumber IS NULL", "CSName", "N1")
	f.want("SELECT Name, Manufacturer, Model FROM Win32_ComputerSystem WHERE HypervisorPresent IS NULL", "Name", "N1")
	f.want("SELECT Name, StartMode FROM Win32_Service WHERE PathName IS NULL", "Name", "ClusSvc")

	var machine unix.Sysinfo_t
	f.ok(unix.Sysinfo(&machine))
	system := f.get("Win32_OperatingSystem=@")
	text, _ := system.Get("LastBootUpTime").(string)
	booted, err := cim.ParseDateTime(text)
	f.ok(err)
	if uptime := time.Duration(machine.Uptime) * time.Second; (time.Since(booted) - uptime).Abs() > time.Minute {
		t.Errorf("the machine has booted at %v, but is up for %v", booted, uptime)
	}
	kibibytes, _ := system.Get("TotalVisibleMemorySize").(uint64)
	f.equal(f.get(`Win32_ComputerSystem.Name="N1"`).Get("TotalPhysicalMemory"), cim.Text(kibibytes*1024))
}
