package docker

import (
	"cmp"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"go.yaml.in/yaml/v4"
)

// Project selects the containers of one Compose project by their labels. The name alone is not
// enough: its default is that of a directory, so unrelated stacks can share it.
type Project struct {
	Names       []string `json:"names"`       // the versions of podman-compose differ in the name
	Directories []string `json:"directories"` // as written, and without symbolic links
	Files       []string `json:"files"`       // see fileNames
	// Only lists the services that the unit names, if it names any.
	Only []string `json:"only,omitempty"`
	// Services lists those that the unit starts, as far as the files tell.
	Services []string `json:"services,omitempty"`
	// Inactive lists the services of other profiles.
	Inactive []string `json:"inactive,omitempty"`
	// StopsAll means that the unit's stop is not limited to the services in Only.
	StopsAll bool `json:"stopsAll,omitempty"`
}

// has reports whether a container is the project's. started says that the unit has started the
// project here. Compose has then adopted the containers of its services, whatever their directory.
func (p *Project) has(c *Container, started bool) bool {
	if !slices.Contains(p.Names, normalName(c.Project)) || slices.Contains(p.Inactive, c.Service) {
		return false
	}
	if c.OneOff && !started { // a job of its own, such as a backup
		return false
	}
	limited := len(p.Only) > 0 && (!started || !p.StopsAll)
	if limited && !slices.Contains(p.Only, c.Service) {
		return false
	}
	if started && slices.Contains(p.Services, c.Service) {
		return true
	}
	files := fileNames(c.Files)
	return slices.Contains(p.Directories, c.Directory) && (subset(files, p.Files) || subset(p.Files, files))
}

func (p *Project) same(other *Project) bool {
	samePlace := slices.Equal(p.Directories, other.Directories) && slices.Equal(p.Files, other.Files)
	return samePlace && slices.Equal(p.Names, other.Names) && slices.Equal(p.Only, other.Only)
}

func subset(some, all []string) bool {
	return !slices.ContainsFunc(some, func(s string) bool { return !slices.Contains(all, s) })
}

// defaultFiles are the files that Compose looks for, in its order.
var defaultFiles = []string{
	"compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml", "container-compose.yml", "container-compose.yaml",
}

// fileNames returns what tells apart two sets of Compose files in one directory. All default names
// count as one, so that it needs no look at the directory.
func fileNames(files []string) (names []string) {
	for _, file := range files {
		name := filepath.Base(file)
		if slices.Contains(defaultFiles, strings.Replace(name, ".override.", ".", 1)) {
			name = defaultFiles[0]
		}
		names = append(names, name)
	}
	return names
}

var notInName = regexp.MustCompile(`^[^a-z0-9$]+|[^-_a-z0-9$]`)

// normalName returns a project's name as Compose writes it. It keeps the sign of a variable that
// has no value, so that such a name matches nothing.
func normalName(name string) string { return notInName.ReplaceAllString(strings.ToLower(name), "") }

// project returns the project of a request to Compose. It needs no file to be present or correct.
// Unlike Compose it searches no parent directory, whose file may be that of another project.
func (r request) project() Project {
	files := r.files(r.environment(r.directory))
	directory := r.directory
	if given := r.global.last("--project-directory"); given != "" {
		directory = r.path(given)
	} else if len(files) > 0 {
		directory = filepath.Dir(files[0])
	}
	real, _ := filepath.EvalSymlinks(directory) // it may be on a disk of another node
	real = cmp.Or(real, directory)
	if len(files) == 0 {
		files = []string{defaultFile(directory)}
	}
	env := r.environment(directory)
	p := Project{Directories: slices.Compact([]string{directory, real}), Files: fileNames(files), Only: r.operands}
	profiles := slices.Concat(r.global["--profile"], strings.Split(env["COMPOSE_PROFILES"], ","))
	written := ""
	for _, file := range files {
		text := readText(file)
		written = cmp.Or(nameInFile(text), written)
		p.addServices(text, profiles)
	}
	option := r.global.last("--project-name")
	name := cmp.Or(option, env["COMPOSE_PROJECT_NAME"], env.expand(written))
	if name != "" {
		p.Names = []string{normalName(name)}
	}
	if name == "" || r.engine == Podman && option == "" {
		p.Names = slices.Compact(append(p.Names, normalName(filepath.Base(directory)), normalName(filepath.Base(real))))
	}
	return p
}

// environment returns the variables of a request whose .env is in a directory.
func (r request) environment(directory string) variables {
	files := r.global["--env-file"]
	if len(files) == 0 {
		files = []string{filepath.Join(directory, ".env")}
	}
	var env variables
	for _, file := range files {
		env = env.with(parseVariables(readText(r.path(file))))
	}
	return env.with(r.variables)
}

// files returns the Compose files that a request names.
func (r request) files(env variables) (files []string) {
	names := r.global["--file"]
	if list := env["COMPOSE_FILE"]; len(names) == 0 && list != "" {
		names = strings.Split(list, cmp.Or(env["COMPOSE_PATH_SEPARATOR"], ":"))
	}
	for _, name := range names {
		files = append(files, r.path(name))
	}
	return files
}

func defaultFile(directory string) string {
	i := slices.IndexFunc(defaultFiles, func(name string) bool {
		_, err := os.Stat(filepath.Join(directory, name))
		return err == nil
	})
	return filepath.Join(directory, defaultFiles[max(i, 0)])
}

var nameLine = regexp.MustCompile(`(?m)^\x{feff}?name:[ \t]+(.*)$`)

// nameInFile returns the key name of a Compose file, even if the rest of the file is wrong.
func nameInFile(text string) string {
	if m := nameLine.FindStringSubmatch(text); m != nil {
		return scalar(m[1])
	}
	return ""
}

// addServices adds the services of a Compose file, unless the file is wrong.
func (p *Project) addServices(text string, profiles []string) {
	var file struct {
		Services map[string]struct {
			Profiles []string `yaml:"profiles"`
		} `yaml:"services"`
	}
	if yaml.Unmarshal([]byte(text), &file) != nil {
		return
	}
	chosen := func(profile string) bool { return slices.Contains(profiles, profile) || slices.Contains(profiles, "*") }
	for name, service := range file.Services {
		if len(service.Profiles) == 0 || slices.ContainsFunc(service.Profiles, chosen) || slices.Contains(p.Only, name) {
			p.Services = append(p.Services, name)
		} else {
			p.Inactive = append(p.Inactive, name)
		}
	}
	slices.Sort(p.Services)
	slices.Sort(p.Inactive)
}

// maxFile is how much is read of a Compose file, or of a file of variables.
const maxFile = 1 << 20

// readText returns the text of a file, or "".
func readText(name string) string {
	file, err := os.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0) // it may be a pipe
	if err != nil {
		return ""
	}
	defer file.Close() //nolint:errcheck // only read
	if s, unknown := file.Stat(); unknown != nil || !s.Mode().IsRegular() {
		return ""
	}
	text, _ := io.ReadAll(io.LimitReader(file, maxFile))
	return string(text)
}
