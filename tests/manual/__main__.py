from tests.manual import pages

for file, content in pages().items():
    file.write_text(content)
