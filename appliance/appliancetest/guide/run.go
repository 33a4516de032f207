package guide

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"signalbox/appliance/appliancetest/testkit"
)

// A Reader follows one page.
type Reader struct {
	Setups   string   // the directory with lib.sh and the pages' setup scripts
	Dir      string   // an empty directory
	Env      []string // of the commands; it must have a PATH
	FreePort func() int
	Timeout  time.Duration // for each command

	ports map[string]string
	ids   ids
	shell *shell
}

var (
	port        = regexp.MustCompile(`[^\w.-](?:77\d\d|6379)\b`)
	placeholder = regexp.MustCompile(`\b[A-Z][A-Z_]+\b`)
	// Only a command that changes nothing may be repeated: a second attempt of any other could hide that the first had failed.
	readsOnly = regexp.MustCompile(`^(?:(?:cat|ls|diff|cmp|grep) |signalbox (?:[a-z-]+ ){0,2}` +
		`(?:list|show|explain|status|search|history|runs|items|resources|tail|deliveries|stats|totals|trends|doctor)\b)`)
)

// setup fails if any line of the page's script does. With set -e, that would end the shell and lose its jobs.
const setup = `failed=0; trap 'failed=1; echo "failed: $BASH_COMMAND"' ERR
. "$GUIDES/lib.sh"
if [ -e "$GUIDES/%s.sh" ]; then . "$GUIDES/%[1]s.sh"; else serve; fi
trap - ERR; [ $failed = 0 ]`

// Follow runs the commands of the page and returns how many passed.
func (r *Reader) Follow(page string) (passed int, err error) {
	text, err := os.ReadFile(page)
	if err != nil {
		return 0, err
	}
	r.ports, r.ids = map[string]string{}, ids{}
	steps := parse(r.withFreePorts(string(text)))
	if len(steps) == 0 {
		return 0, nil
	}
	if err := r.start(); err != nil {
		return 0, err
	}
	defer r.shell.stop()
	if err := r.shell.run(fmt.Sprintf(setup, strings.TrimSuffix(filepath.Base(page), ".md")), 0); err != nil {
		return 0, fmt.Errorf("setup of %s: %w\n%s", page, err, r.shell.output())
	}
	for _, s := range steps {
		if err := r.take(s); err != nil {
			return passed, fmt.Errorf("%s:%d: %s: %w\n%s", page, s.line, s.command, err, r.shell.output())
		}
		if s.file == "" {
			passed++
		}
	}
	return passed, nil
}

func (r *Reader) start() error {
	home, setups := filepath.Join(r.Dir, "home"), filepath.Join(r.Dir, "setup")
	files, err := os.ReadDir(r.Setups)
	if err = errors.Join(err, os.Mkdir(home, 0o700), os.Mkdir(setups, 0o700)); err != nil {
		return err
	}
	for _, file := range files {
		text, err := os.ReadFile(filepath.Join(r.Setups, file.Name()))
		if err == nil {
			err = os.WriteFile(filepath.Join(setups, file.Name()), []byte(r.withFreePorts(string(text))), 0o700)
		}
		if err != nil {
			return err
		}
	}
	env := []string{"HOME=" + home, "TMPDIR=" + r.Dir, "GUIDES=" + setups,
		"TZ=UTC", "LANG=C.UTF-8", "PYTHONUNBUFFERED=1", r.withFreePorts("SIGNALBOX_LISTEN=127.0.0.1:7700")}
	r.shell, err = startShell(home, r.Dir, append(env, r.Env...), r.Timeout)
	return err
}

func (r *Reader) withFreePorts(text string) string {
	return port.ReplaceAllStringFunc(text, func(found string) string {
		before, number := found[:len(found)-4], found[len(found)-4:]
		if r.ports[number] == "" {
			r.ports[number] = strconv.Itoa(r.FreePort())
		}
		return before + r.ports[number]
	})
}

func (r *Reader) take(s *step) error {
	if s.file != "" {
		return r.shell.run(fmt.Sprintf(`printf '%%s\n' %s >%s`, quote(strings.Join(s.text, "\n")), quote(s.file)), 0)
	}
	command := r.ids.replace(s.command)
	if err := r.shell.run("before "+quote(command), 0); err != nil {
		return fmt.Errorf("before: %w", err)
	}
	command = placeholder.ReplaceAllStringFunc(command, func(word string) string {
		if r.shell.run("declare -F "+word, 0) != nil {
			return word
		}
		return "$(" + word + ")"
	})
	if s.background {
		if err := r.shell.run(command+" &", 0); err != nil {
			return err
		}
	}
	var err error
	testkit.Within(r.Timeout, func() bool {
		if err = nil; !s.background {
			err = r.shell.run(command, s.exit)
		}
		if err == nil {
			err = r.ids.match(s.text, r.shell.output())
		}
		return err == nil || !s.background && !readsOnly.MatchString(command)
	})
	return err
}
