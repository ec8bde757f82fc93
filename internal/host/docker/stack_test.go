package docker

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// machine returns the containers of some projects below a directory.
func machine(root string) []Container {
	of := func(name, project, directory, files, service string) Container {
		return Container{Name: name, Project: project, Directory: filepath.Join(root, directory), Files: strings.Fields(files), Service: service}
	}
	return []Container{
		of("web", "wiki", "wiki", "docker-compose.yml docker-compose.override.yml", "web"),
		of("db", "wiki", "wiki", "/anywhere/compose.yaml", "db"),
		of("mail", "wiki", "wiki", "mail.yml", "mail"),
		of("blue", "blue", "wiki", "compose.yaml", "web"),
		of("namesake", "wiki", "old/wiki", "compose.yaml", "cache"),
		{Name: "plain"},
	}
}

// lines splits command lines at spaces, except in the script of sh -c.
func lines(text string) (list [][]string) {
	for line := range strings.Lines(text) {
		words, script, isShell := strings.Cut(strings.TrimSpace(line), " -c ")
		args := strings.Fields(words)
		if isShell {
			args = append(args, "-c", script)
		}
		list = append(list, args)
	}
	return list
}

func names(containers []Container) string {
	var list []string
	for _, c := range containers {
		list = append(list, c.Name)
	}
	return strings.Join(list, " ")
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestSelect(t *testing.T) {
	// Without a stop, both are the given command with up and down. All run in ROOT/wiki.
	for _, test := range []struct{ start, stop, variable, file, text, want string }{
		{start: "/usr/bin/docker-compose", want: "web db"},
		{start: "/usr/bin/docker --log-level error compose --ansi never", want: "web db"},
		{start: "/snap/bin/docker.compose -f ROOT/wiki/compose.yaml", want: "web db"},
		{start: "docker compose --file=mail.yml", want: "mail"},
		{start: "docker compose", variable: "COMPOSE_FILE=mail.yml", want: "mail"},
		{start: "docker compose --project-directory ../old/wiki", want: "namesake"},
		{start: "docker compose -f ROOT/link/compose.yaml -p wiki", want: "web db"},
		{start: "docker compose -pblue", want: "blue"},
		{start: "docker compose -p ${COLOR}", variable: "COLOR=Blue", want: "blue"},
		{start: "docker compose -p ${blue}"},
		{start: "docker compose $OPTIONS", variable: "OPTIONS=-p blue", want: "blue"},
		{start: "docker compose", variable: "COMPOSE_PROJECT_NAME=blue", want: "blue"},
		{start: "env COMPOSE_PROJECT_NAME=blue docker compose", want: "blue"},
		{start: "docker compose", file: "variables", text: "COMPOSE_PROJECT_NAME=blue", want: "blue"},
		{start: "docker compose", file: ".env", text: "\ufeffexport COMPOSE_PROJECT_NAME='blue' # mine\r\n", want: "blue"},
		{start: "docker compose --env-file b.env", file: "b.env", text: "COMPOSE_PROJECT_NAME=blue\r\n", want: "blue"},
		{start: "docker compose -p wiki", file: ".env", text: "COMPOSE_PROJECT_NAME=blue", want: "web db"},
		{start: "docker compose", file: "compose.yml", text: "\ufeffname: \"blue\"\r\nservices:\r\n\t- wrong", want: "blue"},
		{start: "docker compose", file: "compose.yml", text: "name: ${COLOR:-blue} # mine\r\n", want: "blue"},
		{start: "docker compose", file: "compose.yml", text: "services: {web: {}, db: {profiles: [full]}}", want: "web"},
		{start: "docker compose --profile full", file: "compose.yml", text: "services: {db: {profiles: [full]}}", want: "web db"},
		{start: "docker -H ssh://elsewhere compose"},
		{start: "docker compose", variable: "DOCKER_HOST=unix:///run/user/1000/docker.sock"},
		{start: "podman-compose", want: "web db"},
		{start: "/bin/sh -c cd ../old/wiki && exec docker compose", want: "namesake"},
		{start: "docker compose up -d -t 5 db", stop: "docker compose stop db", want: "db"},
		{start: "/opt/start", stop: "docker compose down", want: "web db"},
		{start: "docker compose up -d", stop: "rm /tmp/lock"},
		{start: "docker compose run --rm web", stop: "true"},
		{start: "docker run --name plain web", stop: "docker container stop -t 5 plain db", want: "plain"},
		{start: "docker start plain", stop: "docker stop db"},
	} {
		root := t.TempDir()
		u := Unit{Directory: "!" + root + "/wiki/", Environment: []string{test.variable}, EnvironmentFiles: []string{root + "/wiki/variables"}}
		write(t, filepath.Join(root, "wiki", "README"), "")
		if test.file != "" {
			write(t, filepath.Join(root, "wiki", test.file), test.text)
		}
		if err := os.Symlink("wiki", root+"/link"); err != nil {
			t.Fatal(err)
		}
		start := strings.ReplaceAll(test.start, "ROOT", root)
		u.Start, u.Stop = lines(start), lines(test.stop)
		if test.stop == "" {
			u.Start, u.Stop = lines(start+" up -d"), lines(start+" down")
		}
		stack := u.Commands().Stack()
		if got := names(stack.Select(machine(root))); got != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}

func TestOnlyStops(t *testing.T) {
	u := Unit{Start: lines("docker compose up -d\ndocker start plain"), Stop: lines("docker compose down\ndocker stop plain")}
	for line, want := range map[string]bool{
		"docker compose -f /typo.yaml down":                              true,
		"sh -c cd /srv && docker compose down >/dev/null 2>&1 || true":   true,
		"docker rm --force plain":                                        true,
		"docker stop plain other":                                        false,
		"docker compose exec db backup":                                  false,
		"sh -c docker compose down && umount /srv":                       false,
		"sh -c docker stop $(docker ps --quiet --filter label=anything)": false,
		"podman-compose down":                                            false,
		"true":                                                           false,
	} {
		if got := u.Commands().OnlyStops(lines(line)[0]); got != want {
			t.Errorf("%s: got %t", line, got)
		}
	}
}

// A stack that was started keeps its containers whatever happens to the files, and gains those of
// another project only with a new start.
func TestWith(t *testing.T) {
	root := t.TempDir()
	write(t, root+"/wiki/compose.yaml", "services: {web: {}, cache: {}}")
	u := Unit{Directory: root + "/wiki", Start: lines("docker compose up"), Stop: lines("docker compose down -t 30"), Run: 1}
	seen := u.Commands().Stack()
	if !seen.FoundIn(machine(root)) || seen.FoundIn(machine("/elsewhere")) {
		t.Error("FoundIn does not tell its containers")
	}
	seen.Started = true
	write(t, root+"/wiki/compose.yaml", "name: blue")
	for run, want := range []string{"web db namesake", "web db namesake", "web db blue namesake"} {
		u.Run = uint64(run)
		both := seen.With(new(u.Commands().Stack()))
		if got := names(both.Select(machine(root))); got != want || both.Timeout != "30" {
			t.Errorf("in run %d: got %q from %+v", run, got, both)
		}
	}
}

func TestRootlessPodman(t *testing.T) {
	u := Unit{User: "app", Start: lines("podman compose up"), Stop: lines("podman compose down")}
	if engine := u.Commands().Engine; engine != "" {
		t.Errorf("root's %s would be asked", engine)
	}
}

func FuzzContainers(f *testing.F) {
	f.Add(`[{"Id": "1", "Name": "/web", "HostConfig": {"RestartPolicy": {"Name": "no"}}, "Mounts": [{"Type": "volume"}]}]`)
	f.Fuzz(func(t *testing.T, text string) {
		list, _ := parseContainers([]byte(text))
		if slices.ContainsFunc(list, func(c Container) bool { return c.Policy == "no" }) {
			t.Errorf("%q has the containers %+v", text, list)
		}
	})
}

// No command line and no file selects a container that it does not name, outside of its directory.
func FuzzUnit(f *testing.F) {
	f.Add(`cd "." && A=1 docker compose -p ${A:-b} up >/dev/null`, "name: a\nservices: {web: {profiles: [a]}}\nexport A='b'")
	f.Fuzz(func(t *testing.T, script, text string) {
		if strings.Contains(script+text, "kmsg") {
			return // a read of /proc/kmsg would take lines from the kernel's log
		}
		root := t.TempDir()
		write(t, root+"/compose.yaml", text)
		write(t, root+"/.env", text)
		line := [][]string{{"sh", "-c", script}}
		u := Unit{Directory: root, Start: line, Stop: append(lines("docker compose down"), line...)}
		stack := u.Commands().Stack()
		other := Container{Name: "\n", Project: "a", Service: "web", Directory: "relative"}
		if !strings.Contains(script, "\n") && len(stack.Select([]Container{other})) > 0 {
			t.Errorf("%+v selects %+v", stack, other)
		}
	})
}
