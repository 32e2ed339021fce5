# After `sudo make demo` or `sudo make check`, the owner of the source must still be able to build. Sourced.
return_build_folder() {
    [ -z "${SUDO_UID:-}" ] || [ "$(stat -c %u .)" != "$SUDO_UID" ] || chown -Rh --from=0 --reference=. build 2>/dev/null
}
