// Package openapi holds the OpenAPI description of the HTTP API. api.yaml has the head, the shared
// components and the basic objects. Each other file adds the paths and components of one subject.
package openapi

import (
	"bytes"
	"embed"
	"fmt"
	"io/fs"
	"slices"
	"sync"

	"go.yaml.in/yaml/v4"
)

const headFile = "api.yaml"

//go:embed *.yaml
var files embed.FS

// Document returns all files as one document. The caller must not change the result.
var Document = sync.OnceValues(func() ([]byte, error) { return assemble(files) })

func assemble(dir fs.FS) ([]byte, error) {
	names, err := fs.Glob(dir, "*.yaml")
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return name == headFile })
	whole := &yaml.Node{Kind: yaml.MappingNode}
	for _, name := range slices.Insert(names, 0, headFile) {
		if err = addFile(whole, dir, name); err != nil {
			return nil, fmt.Errorf("read %s: %w", name, err)
		}
	}
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	if err = encoder.Encode(whole); err != nil {
		return nil, err
	}
	err = encoder.Close()
	return out.Bytes(), err
}

func addFile(whole *yaml.Node, dir fs.FS, name string) error {
	text, err := fs.ReadFile(dir, name)
	if err != nil {
		return err
	}
	var part yaml.Node
	if err := yaml.Unmarshal(text, &part); err != nil || len(part.Content) == 0 {
		return err
	}
	return merge(whole, part.Content[0], "")
}

// merge adds the keys of one mapping to another. Only mappings may be defined in both.
func merge(into, from *yaml.Node, path string) error {
	if into.Kind != yaml.MappingNode || from.Kind != yaml.MappingNode {
		return fmt.Errorf("%s is defined twice", path)
	}
	known := map[string]*yaml.Node{}
	for pair := range slices.Chunk(into.Content, 2) {
		known[pair[0].Value] = pair[1]
	}
	for pair := range slices.Chunk(from.Content, 2) {
		key := pair[0].Value
		if known[key] == nil {
			into.Content = append(into.Content, pair...)
		} else if err := merge(known[key], pair[1], path+"."+key); err != nil {
			return err
		}
	}
	return nil
}
