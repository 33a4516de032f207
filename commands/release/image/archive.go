package main

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

// entry is a file of a tar archive, or a directory if its name ends in a slash.
type entry struct {
	name    string
	mode    int64
	owner   int
	content []byte
}

func pack(entries []entry, at time.Time) ([]byte, error) {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, e := range entries {
		header := &tar.Header{Name: e.name, Mode: e.mode, Uid: e.owner, Gid: e.owner, Size: int64(len(e.content)), ModTime: at}
		if err := w.WriteHeader(header); err != nil {
			return nil, err
		}
		if _, err := w.Write(e.content); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return archive.Bytes(), err
}

// blob is content that is named by its digest. As JSON it is the descriptor by which other blobs refer to it.
type blob struct {
	MediaType   string            `json:"mediaType"`
	Digest      string            `json:"digest"`
	Size        int               `json:"size"`
	Platform    *platform         `json:"platform,omitempty"`
	Annotations map[string]string `json:"annotations,omitempty"`

	content []byte
}

func newBlob(mediaType string, content []byte) blob {
	return blob{MediaType: mediaType, Digest: digest(content), Size: len(content), content: content}
}

func digest(content []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(content)) }

func (b blob) entry() entry {
	return entry{name: "blobs/" + strings.Replace(b.Digest, ":", "/", 1), mode: 0o644, content: b.content}
}

type object = map[string]any

func jsonBlob(mediaType string, value any) blob { return newBlob(mediaType, marshal(value)) }

func jsonEntry(name string, value any) entry {
	return entry{name: name, mode: 0o644, content: marshal(value)}
}

func marshal(value any) []byte {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err) // the types are this program's own
	}
	return text
}
