# Finds the tests of this folder, and the programs that they need. Sourced after test/cluster/lib/test.sh.
. "$here/lib/conda.sh"
compose_tests=$(realpath "$here/../compose")
