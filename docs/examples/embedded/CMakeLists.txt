cmake_minimum_required(VERSION 4.4)
project(embedded LANGUAGES CXX)

find_package(syntropy REQUIRED)

add_executable(embedded main.cc)
target_link_libraries(embedded PRIVATE syntropy::syntropy)
