<?php
// Keeps notes in a file. POST / adds a note, and GET / lists the version and the notes.
file_put_contents('notes.txt', isset($_POST['note']) ? "{$_POST['note']}\n" : '', FILE_APPEND);
echo "version-1\n", file_get_contents('notes.txt');
