# Sourced by proofs that need a Debian package whose services must not be installed.

# unpack_package NAME FOLDER: puts the package's files below the folder, and runs none of its scripts.
unpack_package() {
    mkdir -p "$2" && (cd "$2" && apt-get download -q "$1" && dpkg-deb -x "$1"_*.deb . && rm "$1"_*.deb)
}
