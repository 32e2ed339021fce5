<?php
// A guest book, whose entries are a post and an upload each. Called by itself, this file is the health check.
$release = json_decode(file_get_contents(__DIR__ . '/release.json'));
$is_check = !defined('ABSPATH');
header("X-Version: $release->version");
header('X-Setting: ' . parse_ini_file('/etc/blog/settings.ini')['banner']);
if ((($release->check == 'deep' || !$is_check) && @file_get_contents($release->provider) === false) ||
    $release->defect == ($is_check ? 'unhealthy' : 'errors')) {
    http_response_code(500);
    exit;
}
if ($is_check)
    exit;

add_action('wp_loaded', function () {
    global $wpdb;
    if (wp_installing())
        return;
    if ($_SERVER['REQUEST_METHOD'] == 'POST') {
        $entry = file_get_contents('php://input');
        $stored = !wp_upload_bits("$entry.txt", null, $entry)['error'] &&
            wp_insert_post(['post_title' => $entry, 'post_type' => 'entry', 'post_status' => 'publish']);
        http_response_code($stored ? 201 : 500);
    } elseif (str_starts_with($_SERVER['REQUEST_URI'], '/entries')) {
        foreach ($wpdb->get_col("SELECT post_title FROM $wpdb->posts WHERE post_type = 'entry'") as $entry)
            echo "rows $entry\n";
        foreach (glob(WP_CONTENT_DIR . '/uploads/*/*/*.txt') as $file)
            echo 'uploads ', file_get_contents($file), "\n";
    } else {
        echo count(get_posts(['post_type' => 'entry']));
    }
    exit;
});
