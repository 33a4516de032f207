package roommcp

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"

	"github.com/google/jsonschema-go/jsonschema"
	"github.com/modelcontextprotocol/go-sdk/mcp"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/input"
)

// Some hosts send numbers and lists as text, or fill optional arguments with "", whatever the model meant. An error would not
// help there, so a value that has only one reading is converted to the type in the tool's schema. The tool refuses the rest.

// toolHandler answers a call whose caller is known.
type toolHandler func(ctx context.Context, who caller, req *mcp.CallToolRequest) (*mcp.CallToolResult, error)

// addTool is the only way to add a tool. Its handler gets the arguments as a JSON object. erasable names those for which an empty
// text removes a stored value.
func (s *Server) addTool(to *mcp.Server, t *mcp.Tool, erasable []string, handler toolHandler) {
	var schema jsonschema.Schema
	if err := json.Unmarshal(encoded(t.InputSchema), &schema); err != nil {
		panic(fmt.Sprintf("the schema of tool %s: %v", t.Name, err))
	}
	to.AddTool(t, func(ctx context.Context, req *mcp.CallToolRequest) (*mcp.CallToolResult, error) {
		who, err := callerOf(req)
		if err != nil {
			return nil, err
		}
		if req.Params.Arguments, err = readArguments(&schema, erasable, req.Params.Arguments); err != nil {
			return s.outcome(who, req.Params, nil, err)
		}
		return handler(ctx, who, req)
	})
}

func readArguments(schema *jsonschema.Schema, erasable []string, raw json.RawMessage) (json.RawMessage, error) {
	var value any
	if len(bytes.TrimSpace(raw)) > 0 {
		var err error
		// A lone surrogate fails this one call; refusing its HTTP request would make some clients drop the session.
		if value, err = parseJSON(raw); err != nil {
			return nil, fault.Field("arguments", "%v", err)
		}
	}
	if text, ok := value.(string); ok && text != "" {
		value = fromText(schema, text)
	}
	args, ok := value.(map[string]any)
	if value == nil || value == "" {
		return json.RawMessage("{}"), nil
	} else if !ok {
		return nil, fault.Field("arguments", "must be a JSON object")
	}
	erased, err := erasedArgument(schema, erasable, args)
	if err != nil {
		return nil, err
	}
	convert(schema, args)
	if erased != "" {
		args[erased] = ""
	}
	return encoded(args), nil
}

// erasedArgument returns the argument whose empty text is meant, if any. A host that sends "" where that cannot be meant is
// filling in, and must erase nothing.
func erasedArgument(schema *jsonschema.Schema, erasable []string, args map[string]any) (string, error) {
	var empty []string
	for _, name := range slices.Sorted(maps.Keys(args)) {
		if args[name] != "" || !isOptional(schema, name) {
			continue
		}
		if !slices.Contains(erasable, name) {
			return "", nil
		}
		empty = append(empty, name)
	}
	switch len(empty) {
	case 0:
		return "", nil
	case 1:
		return empty[0], nil
	}
	return "", fault.Field(empty[0], "an empty text removes the stored value, and only one of %s may be empty in a call; "+
		"leave out what should stay", strings.Join(empty, ", "))
}

func isOptional(object *jsonschema.Schema, name string) bool {
	return object.Properties[name] != nil && !slices.Contains(object.Required, name)
}

func parseJSON(raw []byte) (value any, err error) {
	if raw, err = input.JSON(raw); err != nil {
		return nil, err
	}
	dec := json.NewDecoder(bytes.NewReader(raw))
	dec.UseNumber()
	err = dec.Decode(&value)
	return value, err
}

// withoutNull is the schema of a value that is given.
func withoutNull(s *jsonschema.Schema) *jsonschema.Schema {
	if len(s.AnyOf) == 2 && s.AnyOf[1].Type == "null" {
		return s.AnyOf[0]
	}
	return s
}

func allows(s *jsonschema.Schema, types ...string) bool {
	return slices.ContainsFunc(types, func(t string) bool { return s.Type == t || slices.Contains(s.Types, t) })
}

// convert returns the value in the schema's type, or else unchanged. Lists and objects are changed in place.
func convert(s *jsonschema.Schema, value any) any {
	if s == nil {
		return value
	}
	s = withoutNull(s)
	if text, ok := value.(string); ok && !allows(s, "string") {
		value = fromText(s, text)
	}
	switch v := value.(type) {
	case json.Number:
		if f, err := v.Float64(); allows(s, "integer") && err == nil && f == math.Trunc(f) && math.Abs(f) < 1<<53 {
			return int64(f)
		} else if allows(s, "string") && !allows(s, "integer", "number") {
			return v.String()
		}
	case []any:
		for i := range v {
			v[i] = convert(s.Items, v[i])
		}
	case map[string]any:
		for name := range v {
			if v[name] == "" && isOptional(s, name) {
				delete(v, name)
			} else {
				v[name] = convert(s.Properties[name], v[name])
			}
		}
	}
	return value
}

// fromText reads a text that stands where the schema wants something else.
func fromText(s *jsonschema.Schema, text string) any {
	source := text
	if allows(s, "boolean") {
		source = strings.ToLower(text) // Python writes True
	}
	value, err := parseJSON([]byte(source))
	fits := false
	switch value.(type) {
	case nil:
		fits = err == nil
	case bool:
		fits = allows(s, "boolean")
	case json.Number:
		fits = allows(s, "integer", "number")
	case []any:
		fits = allows(s, "array")
	case map[string]any:
		fits = allows(s, "object")
	}
	switch {
	case fits:
		return value
	case allows(s, "array") && text != "" && !strings.ContainsAny(text, `,[]{}"`): // with these it may be several items
		return []any{text}
	}
	return text
}

// decodeArguments reads the arguments of one of this package's own tools into a struct.
func decodeArguments(args json.RawMessage, into any) error {
	dec := json.NewDecoder(bytes.NewReader(args))
	dec.DisallowUnknownFields()
	err := dec.Decode(into)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		forms := map[reflect.Kind]string{reflect.Bool: "true or false", reflect.String: "a string"}
		return fault.Field(wrong.Field, "must be %s", cmp.Or(forms[wrong.Type.Kind()], "a whole number"))
	} else if err != nil {
		return fault.Field("arguments", "%v", err)
	}
	return nil
}
