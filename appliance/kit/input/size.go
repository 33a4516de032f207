package input

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/dustin/go-humanize"
)

// ErrSizeComma refuses "1,500GB", which is a thousand times more in some countries than in others.
var ErrSizeComma = errors.New("must be a size without a comma, such as 1.5GiB or 1500MB")

var (
	errSize = errors.New("must be a size such as 500MB or 1.5GiB")

	sizeForm = regexp.MustCompile(`(?i)^\+?(\d{1,40}[\s\pZ]*b?|[\d.]{1,80}[\s\pZ]*[kmgtpe](i?b?))$`)
	bitRate  = regexp.MustCompile(`(?:[KMGT]i?b|(?i:bits?)|bps)$`)
)

// Size reads a number of bytes, with an optional unit in any case. kB, MB and so on are powers of 1000; KiB, Ki and K are powers
// of 1024, as for df and rsync.
func Size(text string) (int64, error) {
	if strings.Contains(text, ",") {
		return 0, ErrSizeComma
	}
	m := sizeForm.FindStringSubmatch(strings.TrimSpace(text))
	if m == nil {
		return 0, errSize
	}
	text = m[1]
	if m[2] == "" && strings.ContainsAny(text, "kmgtpeKMGTPE") {
		text += "i" // to the library, a bare K is 1000
	}
	n, err := humanize.ParseBigBytes(text)
	switch {
	case err != nil, n.Sign() == 0 && strings.ContainsAny(text, "123456789"): // 0 often means "no limit"
		return 0, errSize
	case !n.IsInt64():
		return 0, errors.New("must be a size below 8EiB")
	}
	return n.Int64(), nil
}

// Rate is Size per second, with an optional "/s". It refuses "100Mb": network speeds are written so, and count bits.
func Rate(text string) (int64, error) {
	text = strings.TrimSuffix(strings.TrimSpace(text), "/s")
	if bitRate.MatchString(text) {
		return 0, errors.New("must be in bytes per second, not bits: 100 Mbit/s is 12.5MB")
	}
	return Size(text)
}

// MissingUnit warns of an amount of disk space that is too small to be meant; otherwise it returns "". 0 and 1 are how settings say
// "none". Like an error, the warning follows the name of the field.
func MissingUnit(bytes uint64) string {
	if bytes <= 1 || bytes >= 1024 {
		return ""
	}
	return fmt.Sprintf("is only %d bytes; if the unit is missing, add one, as in %[1]dGiB", bytes)
}
