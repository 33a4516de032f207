package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
)

// written makes the archives of three binaries, each of which holds the name of its architecture.
func written(t *testing.T) (dir string) {
	t.Helper()
	dir, arches := t.TempDir(), []string{"amd64", "arm64", "armv7"}
	for _, arch := range arches {
		if err := os.WriteFile(filepath.Join(dir, "signalbox-linux-"+arch), []byte(arch), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := write(dir, dir, os.DevNull, "1.2.3", time.Unix(1e9, 0).UTC(), arches); err != nil {
		t.Fatal(err)
	}
	return dir
}

// unpack returns the files of an archive, and a line for each entry.
func unpack(archive []byte) (files map[string][]byte, listing []string) {
	files = map[string][]byte{}
	for r := tar.NewReader(bytes.NewReader(archive)); ; {
		h, err := r.Next()
		if err == io.EOF {
			return files, listing
		}
		files[testkit.Must(h, err).Name] = testkit.Must(io.ReadAll(r))
		listing = append(listing, fmt.Sprintf("%v %d:%d %s", h.FileInfo().Mode(), h.Uid, h.Gid, h.Name))
	}
}

func decode[T any](text []byte) (value T) {
	err := json.Unmarshal(text, &value)
	return testkit.Must(value, err)
}

func sum(content []byte) string {
	s := sha256.Sum256(content)
	return hex.EncodeToString(s[:])
}

func TestEveryDescriptorLeadsToItsContent(t *testing.T) {
	dir := written(t)
	files, _ := unpack(testkit.Must(os.ReadFile(dir + "/signalbox_1.2.3_all.oci.tar")))
	follow := func(b blob) []byte {
		content := files["blobs/sha256/"+strings.TrimPrefix(b.Digest, "sha256:")]
		if len(content) != b.Size || "sha256:"+sum(content) != b.Digest {
			t.Fatalf("%+v is not in the layout", b)
		}
		return content
	}
	type manifest struct {
		Manifests, Layers []blob
		Config            blob
	}
	found := map[string]string{}
	for _, m := range decode[manifest](follow(decode[manifest](files["index.json"]).Manifests[0])).Manifests {
		img := decode[manifest](follow(m))
		layer := testkit.Must(io.ReadAll(testkit.Must(gzip.NewReader(bytes.NewReader(follow(img.Layers[0]))))))
		config := follow(img.Config)
		if !bytes.Contains(config, []byte(`"diff_ids":["sha256:`+sum(layer)+`"]`)) || decode[platform](config) != *m.Platform {
			t.Errorf("the configuration does not fit its layer and platform: %s", config)
		}
		content, listing := unpack(layer)
		want := []string{"-rwxr-xr-x 0:0 signalbox", "-rw-r--r-- 0:0 THIRD_PARTY_NOTICES.txt",
			"drwxr-xr-x 65532:65532 agent/", "drwx------ 65532:65532 data/", "drwxr-xr-x 65532:65532 trust/"}
		if !slices.Equal(listing, want) {
			t.Errorf("the layer holds %q", listing)
		}
		arch := string(content["signalbox"])
		found[arch] = m.Platform.Architecture + m.Platform.Variant

		single, _ := unpack(testkit.Must(os.ReadFile(dir + "/signalbox_1.2.3_" + arch + ".image.tar")))
		load := decode[[]struct {
			Config           string
			Layers, RepoTags []string
		}](single["manifest.json"])[0]
		if !bytes.Equal(single[load.Config], config) || !bytes.Equal(single[load.Layers[0]], follow(img.Layers[0])) ||
			!slices.Contains(load.RepoTags, "signalbox:1.2.3") {
			t.Errorf("the archive of %s holds another image: %+v", arch, load)
		}
	}
	if !maps.Equal(found, map[string]string{"amd64": "amd64", "arm64": "arm64", "armv7": "armv7"}) {
		t.Errorf("binaries by platform: %v", found)
	}
}

func TestTheSameBinariesGiveTheSameBytes(t *testing.T) {
	const name = "/signalbox_1.2.3_all.oci.tar"
	if !bytes.Equal(testkit.Must(os.ReadFile(written(t)+name)), testkit.Must(os.ReadFile(written(t)+name))) {
		t.Error("two runs differ")
	}
}

func TestAnUnknownArchitectureIsRefused(t *testing.T) {
	dir := t.TempDir()
	if err := write(dir, dir, os.DevNull, "1", time.Time{}, []string{"mips"}); err == nil || !strings.Contains(err.Error(), `"mips"`) {
		t.Errorf("got %v", err)
	}
}

func TestTheDockerfileMakesTheSameImage(t *testing.T) {
	text := strings.ReplaceAll(string(testkit.Must(os.ReadFile("../../../deploy/Dockerfile"))), "\\\n", "")
	_, stage, _ := strings.Cut(text, "FROM scratch\n")
	var got [][]string
	for line := range strings.Lines(strings.ReplaceAll(stage, `", "`, `","`)) {
		if line[0] != '#' {
			got = append(got, strings.Fields(line))
		}
	}

	c := newContainer("")
	lines := []string{"COPY --from=build /out/signalbox /signalbox", "COPY --from=build /out/THIRD_PARTY_NOTICES.txt /THIRD_PARTY_NOTICES.txt"}
	for _, d := range directories {
		lines = append(lines, fmt.Sprintf("COPY --from=build --chown=%d:%[1]d /out/%s /%[2]s", d.owner, strings.TrimSuffix(d.name, "/")))
	}
	h := c.Healthcheck
	lines = append(lines, "USER "+c.User, "ENV "+strings.Join(c.Env, " "),
		"VOLUME "+strings.Join(slices.Sorted(maps.Keys(c.Volumes)), " "),
		"EXPOSE "+strings.Join(slices.Sorted(maps.Keys(c.ExposedPorts)), " "), "STOPSIGNAL "+c.StopSignal,
		fmt.Sprintf("HEALTHCHECK --interval=%v --timeout=%v --start-period=%v --retries=%d %s %s",
			h.Interval, h.Timeout, h.StartPeriod, h.Retries, h.Test[0], marshal(h.Test[1:])),
		"ENTRYPOINT "+string(marshal(c.Entrypoint)), "CMD "+string(marshal(c.Cmd)))
	var want [][]string
	for _, line := range lines {
		want = append(want, strings.Fields(line))
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the Dockerfile says\n%q\nand this tool\n%q", got, want)
	}
}
