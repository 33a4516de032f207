package config

import (
	"bytes"
	"fmt"

	"github.com/pelletier/go-toml/v2/unstable"
)

// A small file can be costly to read: the decoder's time grows with the square of the keys, and each key is stored with its whole path.
const (
	maxTOMLSeparators = 500_000 // more than the strings of the largest export of rules can hold
	maxTOMLKeys       = 50_000
	maxTOMLPath       = 1024
)

// CheckTOMLLimits refuses a document that would take too much time or memory to decode. It leaves syntax errors to the decoder.
func CheckTOMLLimits(data []byte) error {
	// The parser holds all values of a line in memory, so their number must be bounded before it runs.
	if bytes.Count(data, []byte(","))+bytes.Count(data, []byte("."))+bytes.Count(data, []byte("[")) > maxTOMLSeparators {
		return fmt.Errorf("must have at most %d commas, dots and opening brackets", maxTOMLSeparators)
	}
	var p unstable.Parser
	var size tomlSize
	p.Reset(data)
	for table := 0; p.NextExpression(); {
		e := p.Expression()
		if e.Kind == unstable.KeyValue {
			size.addValue(e, table)
		} else {
			table = size.addKey(e, 0)
		}
		if key := e.Key(); size.longestPath > maxTOMLPath && key.Next() {
			return fmt.Errorf("line %d: a key must have at most %d bytes, with its tables and arrays", p.Shape(key.Node().Raw).Start.Line, maxTOMLPath)
		}
		if size.keys > maxTOMLKeys {
			return fmt.Errorf("must have at most %d keys", maxTOMLKeys)
		}
	}
	return nil
}

type tomlSize struct{ keys, longestPath int }

// addKey returns the length of the path after the parts of a dotted key.
func (s *tomlSize) addKey(n *unstable.Node, path int) int {
	for part := n.Key(); part.Next(); s.keys++ {
		path += min(path, len(".")) + max(len(part.Node().Data), 1)
	}
	s.longestPath = max(s.longestPath, path)
	return path
}

func (s *tomlSize) addValue(n *unstable.Node, path int) {
	switch n.Kind {
	case unstable.KeyValue:
		s.addValue(n.Value(), s.addKey(n, path))
		return
	case unstable.Array:
		path += len("[]")
		s.longestPath = max(s.longestPath, path)
	}
	for child := n.Children(); child.Next(); {
		s.addValue(child.Node(), path)
	}
}
