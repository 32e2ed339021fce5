#!/bin/sh
# Prints the C source of ui_files[] (files.h). Usage: embed.sh FOLDER FILE...
set -eu

folder=$1
shift
echo '#include "ctl/ui/files.h"'
number=0
for file; do
    number=$((number + 1))
    echo "static const unsigned char file_${number}[] = {"
    od -An -v -tu1 "$file" | sed 's/[0-9][0-9]*/&,/g'
    echo '0 };'
done
echo 'const struct ui_file ui_files[] = {'
number=0
for file; do
    number=$((number + 1))
    echo "    { \"${file#"$folder"}\", file_$number, sizeof(file_$number) - 1 },"
done
echo '    { 0 },'
echo '};'
