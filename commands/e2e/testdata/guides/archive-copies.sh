# shellcheck shell=bash
# shellcheck source=/dev/null
. "$GUIDES/daemons.sh"

mkdir -p box/papers
echo 'my first job' >box/papers/cv.txt
echo 'dear reader' >box/papers/letter.txt
serve
two_daemons
signalbox routes create box-to-nas --from box --to nas
signalbox routes create nas-to-box --from nas --to box
signalbox jobs transfer box holiday nas --yes --watch
signalbox jobs transfer box papers nas --yes --watch

before() {
  case $1 in
  *'scrub holiday'*)
    # Bit rot: other bytes with the same size and mtime.
    printf 'flipped bits' | dd of=nas/holiday/beach.jpg conv=notrunc status=none
    touch -r box/holiday/beach.jpg nas/holiday/beach.jpg
    ;;
  *'list --missing'*) rm -rf box/garden ;;
  esac
}
