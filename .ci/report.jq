# Reads the lines of `go test -json`. Prints the twenty slowest tests, and the output of those that failed or did not end.
[inputs | fromjson? | select(.Test)] | group_by([.Package, .Test])
| "\nThe slowest tests:\n",
  ([.[][] | select(.Elapsed)] | sort_by(-.Elapsed) | .[:20][]
    | "\(.Elapsed) s\t\(.Package | ltrimstr("github.com/auroramesh/auroramesh/")) \(.Test)\n"),
  (.[] | select(all(.Action != "pass" and .Action != "skip")) | .[].Output // empty)
