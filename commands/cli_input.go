package commands

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"signalbox/appliance/kit/input"
)

// maxTextFile bounds a text that is read from a file or stdin: more than any text of a room may have.
const maxTextFile = 2 << 20

// checkTyped runs before every command. It refuses arguments and flags that are not text, which would otherwise reach the
// server with replacement characters, and drops the byte order mark that "$(cat file)" brings along.
func checkTyped(cmd *cobra.Command, args []string) (err error) {
	names := strings.Fields(cmd.Use)[1:]
	for i := range args {
		name := "argument"
		if len(names) > 0 {
			name = strings.Trim(names[min(i, len(names)-1)], "[]….")
		}
		args[i] = input.WithoutMark(args[i])
		if name == "RESOURCE" {
			args[i] = resourceName(args[i])
		}
		err = cmp.Or(err, checkValue(name, args[i], name == "FILE" || name == "DIR"))
	}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		values := []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			values = list.GetSlice()
		} else if text := input.WithoutMark(values[0]); text != values[0] {
			values[0], err = text, cmp.Or(err, f.Value.Set(text))
		}
		for _, value := range values {
			err = cmp.Or(err, checkValue("--"+f.Name, value, namesLocalPath(cmd, f.Name)))
		}
	})
	return err
}

func namesLocalPath(cmd *cobra.Command, flag string) bool {
	if flag == "dir" {
		return cmd.Parent().Name() != "jobs" && cmd.Parent().Name() != "batches" // a job's directory is on a daemon's machine
	}
	return slices.Contains([]string{"config", "dir", "file", "out"}, flag[strings.LastIndexByte(flag, '-')+1:])
}

func checkValue(name, value string, isPath bool) error {
	if !isPath {
		return checkText(name, value)
	}
	// The shell has removed comments, so a # that is left is part of the name.
	if err := checkPath(name, value); !errors.Is(err, input.ErrComment) {
		return err
	}
	return nil
}

func checkText(name, value string) error {
	if err := input.Check(value); err != nil {
		return usagef("%s: %w", name, err)
	}
	return nil
}

func checkPath(name, path string) error {
	if err := input.Path(path); err != nil {
		return usagef("%s: %w, got %q", name, err, path)
	}
	return nil
}

// readText reads the file that a flag or argument names, or stdin for "-".
func (o *options) readText(name, path string, limit int64) (string, error) {
	if path != "-" {
		return readTextFile(name, path, limit)
	}
	if o.stdio.In == nil {
		return "", usagef("%s: there is no stdin", name)
	}
	text, err := input.Read(o.stdio.In, limit)
	if err != nil {
		return "", usagef("%s: stdin: %w", name, err)
	}
	return text, nil
}

func readTextFile(name, path string, limit int64) (string, error) {
	text, err := input.ReadFile(path, limit)
	if err != nil {
		return "", usagef("%s: %w", name, err)
	}
	return text, nil
}

// textOrFile is the text itself, or that of the file after @.
func textOrFile(flag, value string) (string, error) {
	if path, ok := strings.CutPrefix(value, "@"); ok {
		return readTextFile(flag, path, maxTextFile)
	}
	return value, nil
}
