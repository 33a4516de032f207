package sso

import (
	"slices"
	"strings"
)

type claims map[string]any

func (c claims) text(name string) string {
	s, _ := c[name].(string)
	return s
}

// find follows a path with dots. Names may contain dots themselves, as URLs do, and the longest name wins.
func (c claims) find(path string) any {
	found := c[path]
	for dot := strings.LastIndex(path, "."); found == nil && dot >= 0; dot = strings.LastIndex(path[:dot], ".") {
		if inner, ok := c[path[:dot]].(map[string]any); ok {
			found = claims(inner).find(path[dot+1:])
		}
	}
	return found
}

// groups reads an array of names, an object whose keys are the names, or a string. It is nil for anything else, so that a shape
// that we do not know never passes for a user who has left all groups.
func (c claims) groups(path, separator string) []string {
	out := []string{}
	switch value := c.find(path).(type) {
	case string:
		if separator == "" {
			return []string{value}
		}
		return splitGroups(value, separator)
	case []any:
		for _, item := range value {
			if name, ok := item.(string); ok {
				out = append(out, name)
			}
		}
		if len(out) > 0 || len(value) == 0 {
			return out
		}
	case map[string]any:
		for name, member := range value {
			if member != nil && member != false {
				out = append(out, name)
			}
		}
		slices.Sort(out)
		return out
	}
	return nil
}

// splitGroups never returns nil.
func splitGroups(list, separator string) []string {
	out := []string{}
	for name := range strings.SplitSeq(list, separator) {
		name = strings.TrimSpace(name)
		if name != "" {
			out = append(out, name)
		}
	}
	return out
}

// names lists the paths of the claims, from which an admin can choose groups_claim. Values may be secret, and are left out.
func (c claims) names() []string {
	const depth = 3 // as in Keycloak's resource_access.CLIENT.roles
	return slices.Sorted(slices.Values(c.paths("", depth)))
}

func (c claims) paths(prefix string, depth int) (out []string) {
	for name, value := range c {
		inner, _ := value.(map[string]any)
		switch {
		case len(inner) > 0 && depth > 1:
			out = append(out, claims(inner).paths(prefix+name+".", depth-1)...)
		case value != nil:
			out = append(out, prefix+name)
		}
	}
	return out
}
