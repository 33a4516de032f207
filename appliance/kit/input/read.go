package input

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
)

// TooLargeError is the refusal of a text that has more bytes than its reader allows.
type TooLargeError struct{ Limit int64 }

func (e *TooLargeError) Error() string { return fmt.Sprintf("is larger than %d bytes", e.Limit) }

// maxPEM is many times the bundle of all public authorities.
const maxPEM = 16 << 20

// Read returns the Text of all that r holds. More than limit bytes are a *TooLargeError: a text is never cut short.
func Read(r io.Reader, limit int64) (string, error) {
	data, err := readAll(r, limit)
	if err != nil {
		return "", err
	}
	return Text(data)
}

func readAll(r io.Reader, limit int64) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, limit+1))
	if int64(len(data)) > limit {
		return nil, &TooLargeError{limit}
	}
	return data, err
}

// ReadFile is Read of a file. Its errors name the file.
func ReadFile(path string, limit int64) (string, error) {
	data, err := ReadBytes(path, limit)
	if err != nil {
		return "", err
	}
	text, err := Text(data)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// ReadBytes is ReadFile without the decoding, for a file that need not be text, such as a key.
func ReadBytes(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		if odd := Path(path); odd != nil {
			return nil, fmt.Errorf("%q: %w: the path %w", path, errors.Unwrap(err), odd)
		}
		return nil, err
	}
	defer f.Close()
	data, err := readAll(f, limit)
	if _, large := errors.AsType[*TooLargeError](err); large {
		err = fmt.Errorf("%s: %w", path, err)
	}
	return data, err
}

// ReadPEM reads a file of certificates or keys. The remarks between the blocks may be in any encoding, since nobody reads
// them, and a chain that was joined from several files may have several byte order marks.
func ReadPEM(path string) ([]byte, error) {
	data, err := ReadBytes(path, maxPEM)
	if err != nil {
		return nil, err
	}
	if !bytes.Contains(data, []byte("-----BEGIN ")) {
		if data, err = Decode(data); err != nil {
			return nil, fmt.Errorf("%s: is not PEM, which %w", path, err)
		}
	}
	return bytes.ReplaceAll(data, []byte(byteOrderMark), nil), nil
}
