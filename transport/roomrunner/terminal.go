package roomrunner

import (
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/width"
)

// escapeSequence matches what programs write for a terminal: colours and cursor moves (CSI), titles and links (OSC), and the short forms.
var escapeSequence = regexp.MustCompile(`^\x1b(?:\[[0-?]*[ -/]*[@-~]|\][^\a\x1b\n]*(?:\a|\x1b\\)|[ -/]*[0-~])?`)

const (
	screenRows = 200     // that the cursor can reach
	maxBlanks  = 1 << 20 // cells and rows that sequences may create, so that short output cannot grow without bound
	wideTail   = -1      // the second cell of a wide character
)

// screen is a terminal of unlimited width. Emulators have a fixed one, and would break the lines of Markdown.
type screen struct {
	scrolled           strings.Builder
	rows               [][]rune
	row, col           int
	savedRow, savedCol int
	blanks             int
}

// render returns the text that a terminal would be left with. Tabs stay tabs.
func render(output string) string {
	s := screen{rows: make([][]rune, 1)}
	for output != "" {
		c, size := utf8.DecodeRuneInString(output)
		switch {
		case c == '\x1b':
			sequence := escapeSequence.FindString(output)
			size = len(sequence)
			s.escape(sequence[1:])
		case c == '\n':
			s.lineFeed()
			s.col = 0
		case c == '\r':
			s.col = 0
		case c == '\b':
			s.left(1)
		case c == '\t' || !unicode.IsControl(c):
			s.put(c)
			kind := width.LookupRune(c).Kind()
			if kind == width.EastAsianWide || kind == width.EastAsianFullwidth {
				s.put(wideTail)
			}
		}
		output = output[size:]
	}
	for len(s.rows) > 0 {
		s.scroll()
	}
	return strings.TrimSuffix(s.scrolled.String(), "\n")
}

func (s *screen) put(c rune) {
	line := s.rows[s.row]
	for range s.allowBlanks(s.col - len(line)) {
		line = append(line, ' ')
	}
	if s.col < len(line) {
		line[s.col] = c
	} else {
		s.col = len(line)
		line = append(line, c)
	}
	s.rows[s.row] = line
	s.col++
}

// left moves by columns, of which combining marks take none.
func (s *screen) left(n int) {
	line := s.rows[s.row]
	for n > 0 && s.col > 0 {
		s.col--
		if s.col >= len(line) || !unicode.Is(unicode.Mn, line[s.col]) {
			n--
		}
	}
}

func (s *screen) allowBlanks(n int) int {
	n = max(0, min(n, maxBlanks-s.blanks))
	s.blanks += n
	return n
}

func (s *screen) lineFeed() {
	s.row++
	if s.row == len(s.rows) {
		s.rows = append(s.rows, nil)
	}
	if len(s.rows) > screenRows {
		s.scroll()
	}
}

func (s *screen) scroll() {
	for _, c := range s.rows[0] {
		if c != wideTail {
			s.scrolled.WriteRune(c)
		}
	}
	s.scrolled.WriteByte('\n')
	s.rows = s.rows[1:]
	s.row--
	s.savedRow = max(0, s.savedRow-1)
}

func (s *screen) moveTo(row, col int) {
	s.row = max(0, min(row, len(s.rows)-1))
	for range s.allowBlanks(min(row, screenRows-1) - s.row) {
		s.lineFeed()
	}
	s.col = col
}

func (s *screen) escape(sequence string) {
	switch {
	case sequence == "7", sequence == "[s":
		s.savedRow, s.savedCol = s.row, s.col
	case sequence == "8", sequence == "[u":
		s.moveTo(s.savedRow, s.savedCol)
	case sequence == "M":
		s.moveTo(s.row-1, s.col)
	case len(sequence) > 1 && sequence[0] == '[':
		end := len(sequence) - 1
		first, second, _ := strings.Cut(sequence[1:end], ";")
		s.control(sequence[end], parameter(first), parameter(second))
	}
}

// parameter is 0 if it is missing, and at most 1023.
func parameter(text string) int {
	n, _ := strconv.ParseUint(text, 10, 10)
	return int(n)
}

func (s *screen) control(command byte, first, second int) {
	n := max(first, 1)
	switch command {
	case 'A':
		s.moveTo(s.row-n, s.col)
	case 'B':
		s.moveTo(s.row+n, s.col)
	case 'C':
		s.col = min(s.col+n, len(s.rows[s.row])+maxBlanks)
	case 'D':
		s.left(n)
	case 'E':
		s.moveTo(s.row+n, 0)
	case 'F':
		s.moveTo(s.row-n, 0)
	case 'G':
		s.col = n - 1
	case 'H', 'f':
		s.moveTo(n-1, max(second, 1)-1)
	case 'J':
		s.eraseLine(first)
		if first == 0 || first == 2 {
			s.rows = s.rows[:s.row+1]
		}
		if first == 1 || first == 2 {
			clear(s.rows[:s.row])
		}
	case 'K':
		s.eraseLine(first)
	}
}

// eraseLine erases from the cursor (0), up to it (1), or all (2).
func (s *screen) eraseLine(mode int) {
	line := s.rows[s.row]
	switch mode {
	case 0:
		s.rows[s.row] = line[:min(s.col, len(line))]
	case 1:
		for i := range s.allowBlanks(min(s.col+1, len(line))) {
			line[i] = ' '
		}
	case 2:
		s.rows[s.row] = line[:0]
	}
}
